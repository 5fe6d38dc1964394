// The commands that change a sync. Each that starts a copy waits for its outcome, so that exit code
// 0 means that the destination is current.
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { HiddenPrompt } from "../../base/hidden-prompt.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { withShares } from "../../features/environments/shared/shares.ts";
import {
  describeLeftCopies,
  listNames,
  listPlanRows,
  nameCredential,
} from "../../features/syncs/shared/words.ts";
import { findPlanHazards } from "../../features/syncs/shared/plan-hazards.ts";
import type { SyncPlan, SyncSelection } from "../../generated/public-contract.ts";
import { offerShares, sharesIn } from "../changes/sharing.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { CommandFailure, isCallError, UsageError } from "../core/errors.ts";
import { passHazards } from "../core/hazards.ts";
import { confirm, readText, type PlanOptions } from "../core/input.ts";
import { isStructured, printWarning, reply, type Output } from "../core/output.ts";
import { findFolder } from "../environment/service-tokens.ts";
import { aligned } from "../environment/show.ts";
import { describeState, findSync, type Found, type Options } from "./show.ts";

export interface ChangeOptions extends Options, PlanOptions {
  readonly credentialFile?: string;
  readonly only?: readonly string[];
  readonly except?: readonly string[];
  readonly all?: true;
  readonly adopt?: true;
  readonly url?: string;
}

/** A first copy of 1,000 variables takes about nine minutes within Vercel's rate limits. */
const maxWaitMs = 900_000;

type Named = Pick<Found, "prefix" | "name">;
type Submit = (fields: {
  dryRun?: true;
  planId?: string | undefined;
}) => Promise<{ plan?: SyncPlan | undefined }>;

export async function create(
  name: string,
  options: ChangeOptions & { readonly to: string },
  self: Command,
): Promise<Output> {
  const { to: destination, url, adopt } = options;
  const named = { prefix: await findFolder(options), name };
  const selection = findSelection(options);
  using client = await connect(clientOptionsOf(self));
  const { syncs, allowed } = await client.listSyncs(named);
  const origin = url && URL.canParse(url) ? new URL(url).origin : url;
  const same = syncs.find(
    (each) => each.prefix === named.prefix && each.destination === destination,
  );
  // The server decides, but a person should hear of this before they fetch a token.
  const [kind = ""] = destination.split(":");
  const isListed = allowed.some(
    (each) => each.destination?.split(":")[0] === kind && each.url === origin,
  );
  if (!isListed && options.credentialFile === undefined) {
    const allowing = quotedCommand("sync allow", kind, { url });
    printWarning(
      `You see no entry that allows this destination. An administrator adds one with ${allowing}.`,
      self,
    );
  }
  const credential = await readCredential(destination, options);
  // Repeating the command gives the existing sync what it asks for.
  const submit: Submit =
    same && same.url === origin
      ? (fields) =>
          client.updateSync({
            ...named,
            credential,
            selection: selection ?? { only: [], except: [] },
            adopt,
            ...fields,
          })
      : (fields) =>
          client.createSync({
            ...named,
            destination,
            url,
            credential,
            selection,
            adopt,
            ...fields,
          });
  return await carryOut(client, { ...named, destination }, { options, submit }, self);
}

export async function update(name: string, options: ChangeOptions, self: Command): Promise<Output> {
  const { adopt, credentialFile } = options;
  const selection = findSelection(options);
  using client = await connect(clientOptionsOf(self));
  const { prefix, destination = "" } = await findSync(client, name, options);
  const wantsCredential = credentialFile !== undefined || (selection ?? adopt) === undefined;
  const credential = wantsCredential ? await readCredential(destination, options) : undefined;
  const submit: Submit = (fields) =>
    client.updateSync({ prefix, name, credential, selection, adopt, ...fields });
  return await carryOut(client, { prefix, name, destination }, { options, submit }, self);
}

export async function resume(name: string, options: ChangeOptions, self: Command): Promise<Output> {
  using client = await connect(clientOptionsOf(self));
  const { prefix, destination = "" } = await findSync(client, name, options);
  const submit: Submit = (fields) =>
    client.resumeSync({ prefix, name, adopt: options.adopt, ...fields });
  return await carryOut(client, { prefix, name, destination }, { options, submit }, self);
}

export async function run(name: string, options: Options, self: Command): Promise<Output> {
  using client = await connect(clientOptionsOf(self));
  const { prefix, state, repairedDate } = await findSync(client, name, options);
  if (state !== "not_checked") await client.runSync({ prefix, name });
  const sync = await awaitOutcome(client, { prefix, name }, self);
  const repair =
    sync.repairedDate === repairedDate
      ? ""
      : ` It has undone an edit of ${listNames(sync.repaired)} there.`;
  return {
    ...reply("RunSyncResponse", { sync }, describeState(sync) + repair),
    isFailure: sync.state !== "current",
  };
}

export async function pause(name: string, options: Options, self: Command): Promise<Output> {
  using client = await connect(clientOptionsOf(self));
  const { prefix, destination } = await findSync(client, name, options);
  await client.pauseSync({ prefix, name });
  const text = `Paused the sync ${name} of ${prefix}. Its copies at ${destination} stay as they are.`;
  return { json: { Prefix: prefix, Name: name }, text };
}

export async function remove(name: string, options: ChangeOptions, self: Command): Promise<Output> {
  using client = await connect(clientOptionsOf(self));
  const found = await findSync(client, name, options);
  const { prefix, destination } = found;
  await confirm(options, "yes", `${destination} will no longer get the changes of ${prefix}.`);
  const response = await client.deleteSync({ prefix, name });
  const left = describeLeftCopies(response.sync ?? found, response.ledger);
  return reply(
    "DeleteSyncResponse",
    response,
    `Deleted the sync ${name} of ${prefix}.\n${oneLine(left)}`,
  );
}

function findSelection({ only, except, all }: ChangeOptions): SyncSelection | undefined {
  if ((only ?? except ?? all) === undefined) return undefined;
  const split = (lists: readonly string[] = []): string[] =>
    lists.flatMap((each) => each.split(",")).filter(Boolean);
  // An empty list would select every variable.
  if (only !== undefined && split(only).length === 0) {
    throw new UsageError("--only needs a variable");
  }
  return { only: split(only), except: split(except) };
}

async function readCredential(
  destination: string,
  { credentialFile }: ChangeOptions,
): Promise<string> {
  if (credentialFile !== undefined) {
    return await readText(credentialFile, { what: "the credential", limitBytes: 4_096 });
  }
  if (!process.stdin.isTTY) {
    throw new UsageError(
      "Without a terminal, pass the destination's credential with --credential-file",
    );
  }
  using prompt = new HiddenPrompt();
  return await prompt.ask(`${nameCredential(destination)}: `);
}

/** Shows the plan, asks, submits exactly that plan, and waits for the copy. */
async function carryOut(
  client: HoldfastClient,
  { prefix, name, destination }: Named & { readonly destination: string },
  { options, submit }: { readonly options: ChangeOptions; readonly submit: Submit },
  self: Command,
): Promise<Output> {
  const { plan } = await submit({ dryRun: true });
  const lines = plan ? formatPlan(plan, destination) : "The credential works.";
  if (plan && !options.dryRun && !isStructured(self)) printErr(`${lines}\n`);
  const hazards = findPlanHazards(plan);
  const remarks = plan?.warnings.filter((text) => !hazards.some(({ message }) => message === text));
  for (const remark of remarks ?? []) printWarning(remark, self);
  if (plan?.problem === undefined) await passHazards(hazards, self);
  if (options.dryRun) {
    const text = [lines, ...(plan?.problem === undefined ? [] : [oneLine(plan.problem)])].join(
      "\n",
    );
    return {
      ...reply("ResumeSyncResponse", { plan }, text),
      isFailure: plan?.problem !== undefined,
    };
  }
  if (plan?.problem !== undefined) {
    throw new CommandFailure("command_failed", `Nothing was changed. ${plan.problem}`, "");
  }
  const shares = await offerShares(client, sharesIn(plan?.missingShares), self);
  if (plan) await confirm(options, "yes");
  await withShares(client, shares, () => submit({ planId: plan?.id }));
  const sync = await awaitOutcome(client, { prefix, name }, self);
  // A person who has paused a sync may still change it.
  const isDone = sync.state === "current" || (sync.state === "paused" && self.name() === "update");
  return {
    ...reply("ResumeSyncResponse", { sync, plan }, describeState(sync)),
    isFailure: !isDone,
  };
}

function formatPlan(plan: SyncPlan, destination: string): string {
  const rows = listPlanRows(plan).map(({ action, name }) => [action, name]);
  const table = aligned(rows).replaceAll(/^/gm, "  ");
  const unchanged = plan.unchanged ? [`Variables that are current there: ${plan.unchanged}.`] : [];
  return [...(rows.length > 0 ? [`At ${oneLine(destination)}:`, table] : []), ...unchanged].join(
    "\n",
  );
}

/** The sync goes on if the command is interrupted. */
async function awaitOutcome(
  client: HoldfastClient,
  { prefix, name }: Named,
  self: Command,
): Promise<Found> {
  const endMs = performance.now() + maxWaitMs;
  let shown: string | undefined;
  for (let delayMs = 50; ; delayMs = Math.min(delayMs * 1.3, 2_000)) {
    await sleep(delayMs);
    const sync = await findSync(client, name, { environment: prefix }).catch((error: unknown) => {
      if (isCallError(error)) {
        printWarning(`The sync goes on, and ${quotedCommand("sync list")} shows its state.`, self);
      }
      throw error;
    });
    if (sync.state !== "pending" || performance.now() > endMs) return sync;
    const isNews = delayMs >= 1_000 && shown !== describeState(sync);
    if (!isNews || isStructured(self)) continue;
    shown = describeState(sync);
    printErr(`${shown}\n`);
  }
}
