// The `proposal` commands. A proposal is stored only in the region that takes its environment's
// writes, so they look for it in every configured region.
import type { Command } from "commander";
import { isOutage } from "../../client/call-errors.ts";
import type { ClientOptions, HoldfastClient } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { Proposal } from "../../generated/public-contract.ts";
import { allPages, clientOptionsOf, connect } from "../core/connection.ts";
import { isCallError, UsageError } from "../core/errors.ts";
import { mayPrompt } from "../core/input.ts";
import { printWarning, reply, type Output } from "../core/output.ts";
import { environmentOf } from "../run/project.ts";
import { rethrowExplained } from "../changes/propose.ts";
import { openEnvironment } from "./regions.ts";
import { reviewOf } from "./review.ts";
import type { EnvironmentOptions } from "./session.ts";
import { withShares } from "../../features/environments/shared/shares.ts";
import { consentTo, effectJson } from "../changes/effect.ts";
import { Writer } from "../changes/writer.ts";

interface Options extends EnvironmentOptions {
  readonly all?: true;
  readonly showValues?: true;
}

function regionsOf(self: Command): readonly ClientOptions[] {
  const { otherRegions = [], ...near } = clientOptionsOf(self);
  return [near, ...otherRegions];
}

export async function list({ environment, all }: Options, self: Command): Promise<Output> {
  const listIn = async (client: HoldfastClient, prefix?: string): Promise<readonly Proposal[]> => {
    const { proposals } = await allPages("proposals", (nextToken) =>
      client.listProposals({ prefix, includeClosed: all, nextToken }),
    );
    return proposals.filter(({ folder }) => folder === (prefix ?? folder));
  };
  if (environment !== undefined) {
    const named = { ...(await environmentOf(environment)), isUnread: true } as const;
    using session = await openEnvironment(named, "write", self, "list");
    return tableOf(await listIn(session.client, session.home).catch(rethrowExplained));
  }
  const [regions, found, gaps] = [regionsOf(self), [] as Proposal[], [] as string[]];
  for (const region of regions) {
    using client = await connect(region);
    try {
      found.push(...(await listIn(client)));
    } catch (error) {
      if (!isCallError(error) || gaps.length === regions.length - 1) rethrowExplained(error);
      gaps.push(`The region at ${region.endpoints.join()} is left out: ${error.message}`);
    }
  }
  for (const gap of gaps) printWarning(gap, self);
  return { ...tableOf(found), isFailure: gaps.length > 0 };
}

function tableOf(proposals: readonly Proposal[]): Output {
  return {
    json: { Proposals: proposals.map((each) => reply("Proposal", each).json) },
    columns: ["Proposals", "ProposalId", "Status", "Folder", "Proposer", "CreatedDate", "Reason"],
  };
}

/** "Not found" is reported only if every region says so. */
async function inItsRegion(
  self: Command,
  work: (client: HoldfastClient) => Promise<Output>,
): Promise<Output> {
  let failure: unknown;
  for (const region of regionsOf(self)) {
    using client = await connect(region);
    try {
      return await work(client);
    } catch (error) {
      if (!isCallError(error)) throw error;
      if (error.code === "proposal_not_found") failure ??= error;
      else if (isOutage(error.code)) failure = error;
      else rethrowExplained(error);
    }
  }
  return rethrowExplained(failure);
}

export function show(proposalId: string, options: Options, self: Command): Promise<Output> {
  return inItsRegion(self, async (client) =>
    reviewOf(await client.getProposal({ proposalId, withValues: true, withEffect: true }), options),
  );
}

export function approve(proposalId: string, options: Options, self: Command): Promise<Output> {
  const prompts = mayPrompt(self);
  if (options.showValues && !prompts) {
    const command = quotedCommand("proposal show", proposalId, { showValues: true });
    throw new UsageError(`Nothing was changed: without a prompt, see the values with ${command}`);
  }
  return inItsRegion(self, async (client) => {
    const response = await client.getProposal({
      proposalId,
      withValues: prompts,
      withEffect: true,
    });
    const { effect, ...review } = response;
    const { isOwn = false, decidedDate, folder = "" } = response.proposal ?? {};
    const apply = async (writer: Writer): Promise<Output> =>
      decided(await writer.send("approveProposal", { proposalId }));
    // In these cases the call cannot apply anything, and its error says why.
    if (isOwn || decidedDate !== undefined) return apply(new Writer(client, self));
    const { shares, lines, writer } = await consentTo(
      client,
      {
        effect,
        changed: folder,
        reviewed: review.review,
        lines: prompts ? [reviewOf(review, options).text] : [],
        mustConfirm: prompts,
        shares: review.obstacle === undefined ? undefined : [],
      },
      self,
    );
    const { json, text } = await withShares(client, shares, () => apply(writer));
    return { json: { ...json, ...effectJson(effect) }, text: [...lines, text].join("\n") };
  });
}

export function reject(proposalId: string, { reason }: Options, self: Command): Promise<Output> {
  return inItsRegion(self, (client) => client.rejectProposal({ proposalId, reason }).then(decided));
}

export function withdraw(proposalId: string, _options: Options, self: Command): Promise<Output> {
  return inItsRegion(self, (client) => client.withdrawProposal({ proposalId }).then(decided));
}

function decided({
  proposal = { changes: [] },
}: {
  readonly proposal?: Proposal | undefined;
}): Output {
  const { proposalId, folder, status } = proposal;
  return reply("Proposal", proposal, `The proposal ${proposalId} for ${folder} is ${status}.`);
}
