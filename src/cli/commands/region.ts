// `holdfast region`: links between regions, and shared identities.
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { assert } from "../../base/assert.ts";
import { oneLine } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { command, group, lifetimeOption } from "../core/command.ts";
import { CommandFailure, isCallError } from "../core/errors.ts";
import { passHazards, sendPastHazards } from "../core/hazards.ts";
import {
  confirmPlan,
  planOptions,
  yesOption,
  type PlanOptions,
  forceOption,
} from "../core/input.ts";
import { printWarning, reply } from "../core/output.ts";
import { failoverCommands, regionTimeout } from "./region-failover.ts";
import { forgetCommand } from "./region-forget.ts";
import { ruleCommands } from "./region-rules.ts";
import { followPlan, joinAsStandby, standbyInviter } from "./region-standby.ts";
import {
  describeUnchecked,
  describeWaysToDecide,
} from "../../features/replication/shared/region-moves.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { orphanCommands } from "./region-orphans.ts";
import { silentLink } from "../../contract/health/links.ts";
import { arrangeBySituation } from "./situations.ts";
import { findFollowerHazards } from "./used-keys.ts";

const declared = [
  command("region status", "list the linked regions and their replication lag", "").call(
    async (client, _options: object, self: Command) => {
      const links = await client.listRegions({});
      for (const { region, silentSince, trouble } of links.regions) {
        if (silentSince === undefined || trouble !== undefined) continue;
        assert(links.region !== undefined && region !== undefined, "a link names both regions");
        const { message, remedy } = silentLink(links.region, region, silentSince);
        printWarning(`${message} ${remedy}`, self);
      }
      // Any contact counts for HeardAt, so by itself it makes a one-way link look healthy.
      const isAnySilent = links.regions.some(({ silentSince }) => silentSince !== undefined);
      // Scripts cut the text format by position, so a new column goes last.
      const silence = isAnySilent ? ["SilentSince"] : [];
      const progress = ["Owed", "Failed", "Changes", "BehindSeconds"];
      return reply("ListRegionsResponse", links, {
        columns: ["Regions", "Region", "HeardAt", ...progress, "HasOrphans", "Trouble", ...silence],
      });
    },
  ),

  command(
    "region invite",
    "create a peering token with which one region can link to this one",
    "--standby",
  )
    .addOption(lifetimeOption("how long the token is valid; 1h by default"))
    .option("--standby", "make that region the standby: it receives all identities and secrets")
    .call(async (client, { for: lifetimeSeconds, standby }: { for?: number; standby?: true }) => {
      const message = await client.inviteRegion({ lifetimeSeconds, standby });
      return reply("InviteRegionResponse", message, message.ticket ?? "");
    }),

  command("region join", "link this region to the one that issued a peering token", "hfr_…")
    .argument("<token>", `the output of ${quotedCommand("region invite")} in the other region`)
    .option("--follow", "also replace this region's identities with that region's")
    .addOptions([forceOption, yesOption])
    .call(
      async (client, ticket: string, { follow }: { follow?: true }, self: Command) => {
        const active = await standbyInviter(ticket);
        if (active !== undefined) return joinAsStandby(client, { ticket, active }, self);
        if (follow) await confirmFollowing(client, "the other region", self);
        const message = await client.joinRegion({ ticket });
        const { region = "" } = message;
        const { waiting } = follow ? await followInviter(client, region) : {};
        if (waiting) {
          throw new CommandFailure(
            "identities_not_shared",
            `The regions are linked, but ${waiting[0]}`,
            waiting[1],
          );
        }
        const text = `This region and ${region} are linked.${follow ? ` ${followedText(region)}` : ""}`;
        return reply("JoinRegionResponse", message, text);
      },
      { deadlineMs: 30_000 },
    ),

  ...ruleCommands,
  ...failoverCommands,

  command(
    "region compare",
    "repair a region's replicas; can take over a restored region's secrets",
    "eu-west-1",
  )
    .argument("<region>", "the other region")
    .option("--decide", "become the primary of secrets that no region can change")
    .option("--force", "take secrets over even if a third region could not be checked")
    .call(async (client, region: string, { decide, force }: { decide?: true; force?: true }) => {
      const message = await client.compareRegion({ region, decide, force });
      const { unchecked } = message;
      // With --force, the operator has accepted what is missing, so the result is complete.
      const isWaiting = unchecked.length > 0 && force !== true;
      const gaps = isWaiting ? [describeWaysToDecide(region, unchecked)] : [];
      const lines = [
        `Replicas that differed: ${message.repaired ?? 0}`,
        ...(message.repaired
          ? [
              `They are being repaired, so compare again. ${quotedCommand("region status")} shows whether that fails.`,
            ]
          : []),
        ...message.stranded.map((each) => `Replica that receives no updates: ${each}`),
        ...(message.stranded.length > 0
          ? [
              `To keep such a replica, run ${quotedCommand("secret stop-replication", "NAME")} in ${region}. See docs/operate/troubleshooting.md.`,
            ]
          : []),
        ...message.undecided.map((each) => `No region can change it (see --decide): ${each}`),
        ...(force === true ? unchecked.map(describeUnchecked) : []),
      ];
      const open = message.stranded.length + message.undecided.length;
      return reply("CompareRegionResponse", message, {
        text: lines.join("\n"),
        verdict: { findings: (message.repaired ?? 0) + open, gaps },
      });
    }, regionTimeout),

  forgetCommand,

  group("region identities", "share principals, policies and credentials between regions"),

  command(
    "region identities show",
    "show which region manages identities, and what was replaced here",
    "",
  ).call(async (client) => {
    const message = await client.listRegions({});
    const { identityHome, identityRegions, replacedIdentities, region = "" } = message;
    const lines = [
      `${identityHome ?? region} manages identities.`,
      ...(identityRegions.length === 0 ? [] : [`Shared with: ${identityRegions.join(", ")}`]),
      ...message.undoneChanges.map((each) =>
        oneLine(`Undone. To repeat it in ${identityHome ?? region}: ${each}`),
      ),
      ...(message.undoneChanges.length === 0
        ? []
        : ["Before you repeat a change that gives access, check in the audit log who made it."]),
      ...replacedIdentities.map((each) => `Replaced by a later state: ${each}`),
    ];
    return reply("ListRegionsResponse", message, lines.join("\n"));
  }),

  command(
    "region identities share",
    "allow a region to replicate this one's identities and credentials",
    "eu-west-1",
  )
    .argument("<region>", "the region that may follow this one")
    .call(async (client, region: string) => {
      const response = await client.shareIdentities({ region });
      const { region: own } = await client.clusterStatus();
      const text = `${region} may follow. Run there: ${commandLine("region identities follow", own ?? "REGION")}`;
      return reply("ShareIdentitiesResponse", response, text);
    }),

  command(
    "region identities follow",
    "replace this region's identities with another's and keep them in sync",
    "us-east-1",
  )
    .argument("<region>", "the region that manages them; this region's own name stops following")
    .addOptions([forceOption, ...planOptions])
    .call(async (client, region: string, options: PlanOptions, self: Command) => {
      const plan = await confirmFollowing(client, region, self);
      if (options.dryRun === true) return { json: { Plan: plan }, text: plan.join("\n") };
      const { message, waiting } = await sendPastHazards(
        ({ force }) => followIdentities(client, { region, force: force || undefined }),
        self,
      );
      // Scripts may follow first and share afterwards, so this is not a failure.
      if (waiting) printWarning(waiting.join(". "), self);
      const text = waiting ? `Waiting for the identities of ${region}.` : followedText(region);
      return reply("FollowIdentitiesResponse", message, text);
    }, regionTimeout),

  ...orphanCommands,
];

export const commands = arrangeBySituation("region", declared);

/** Returns the plan, which a dry run prints itself. */
async function confirmFollowing(
  client: HoldfastClient,
  source: string,
  self: Command,
): Promise<string[]> {
  await passHazards(await findFollowerHazards(client, source), self);
  const plan = await followPlan(client, source);
  const { dryRun, yes } = self.opts<PlanOptions>();
  if (!(dryRun ?? yes)) await confirmPlan(plan.join("\n"), {});
  return plan;
}

/** `waiting` is set if the other region does not share its identities, so that none will arrive. */
async function followIdentities(
  client: HoldfastClient,
  request: { readonly region: string; readonly force?: true | undefined },
): Promise<{ message: object; waiting?: readonly [cause: string, hint: string] }> {
  const { region: own = "" } = await client.clusterStatus();
  const message = await client.followIdentities(request);
  for (let attempt = 0; ; attempt++) {
    // The caller's credential ends as soon as the identities arrive.
    const links = await client.listRegions({}).catch((error: unknown) => {
      if (!isCallError(error)) throw error;
    });
    const link = links?.regions.find(({ region }) => region === request.region);
    if (link === undefined || link.sharesIdentities === true) return { message };
    const isLate = attempt === 25;
    if (link.sharesIdentities === undefined && (isLate || link.trouble)) return { message };
    if (isLate) break;
    await pause(200);
  }
  const cause = `${request.region} does not share its identities with ${own} yet`;
  const hint = `Run ${quotedCommand("region identities share", own)} there. This region then takes them over.`;
  return { message, waiting: [cause, hint] };
}

/**
 * A restored primary believes that it manages the identities, until its first contact with the
 * region that has taken over. That contact can also end the caller's credential.
 */
async function followInviter(
  client: HoldfastClient,
  region: string,
): Promise<Pick<Awaited<ReturnType<typeof followIdentities>>, "waiting">> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await followIdentities(client, { region });
    } catch (error) {
      if (!isCallError(error)) throw error;
      if (attempt > 0 && error.awsType === "UnrecognizedClientException") return {};
      if (error.code !== "identities_decided_here" || attempt === 25) throw error;
    }
    await pause(200);
  }
}

function followedText(region: string): string {
  return (
    `${region} manages identities from now on. If that is another region, only its ` +
    "credentials work here: use them with this region's endpoint and CA."
  );
}
