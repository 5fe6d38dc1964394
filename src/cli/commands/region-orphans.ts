// `holdfast region orphans`: the writes that were not replicated before a failover.
import { Option, type Command } from "commander";
import { collect, command, group } from "../core/command.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { AdoptOrphanResponse } from "../../generated/public-contract.ts";
import { hazard } from "../../contract/hazards.ts";
import { passHazards } from "../core/hazards.ts";
import { confirmPlan, forceOption, planOptions, type PlanOptions } from "../core/input.ts";
import {
  relatedWarning,
  adoptedLine,
  changedSince,
  findAdoptionHazards,
  orphanGroups,
} from "../../features/replication/shared/orphan-groups.ts";
import { withShares } from "../../features/environments/shared/shares.ts";
import { UsageError, CommandFailure, isCallError } from "../core/errors.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { printWarning, printEachWarning, reply, formatOf, type Output } from "../core/output.ts";
import { breakMessage } from "../../features/environments/shared/effect.ts";
import { allPages } from "../core/connection.ts";
import { consentTo, writeSecret } from "../changes/effect.ts";

interface OrphanFlags extends PlanOptions {
  readonly prefix?: readonly string[];
  readonly label?: string;
}

const idHelp = 'the ID from "region orphans list", quoted';
const prefixHelp = "in place of an ID, all orphans of this folder or secret; repeatable";
const fields = ["Id", "Name", "VersionId", "WrittenIn", "WrittenAt", "Labels", "WrittenBy"];

export const orphanCommands = [
  group("region orphans", "recover writes that were not replicated before a failover"),

  command("region orphans list", "list the orphans (unreplicated writes) in this region", "")
    .option("--prefix <prefix>", "only secrets whose names start with this")
    .option("--next-token <token>", "only orphans after this ID")
    .call(async (client, flags: { prefix?: string; nextToken?: string }, self: Command) => {
      const page = (after = flags.nextToken) => client.listOrphans({ prefix: flags.prefix, after });
      const all = await allPages("orphans", page, "next");
      const table = reply("ListOrphansResponse", all, { columns: ["Orphans", ...fields] });
      const groups = orphanGroups(all.orphans).map((each) => `${each.prefix}: ${each.summary}`);
      if (groups.length === 0 || formatOf(self) !== "table") return table;
      const next = `Decide once for each, with ${quotedCommand("region orphans adopt", { prefix: "FOLDER" })} or ${quotedCommand("region orphans delete", { prefix: "FOLDER" })}.`;
      return { sections: [table, { text: ["", ...groups, next].map(oneLine).join("\n") }] };
    }),

  command("region orphans show", "print an orphan's value or settings", "'ORPHAN-ID'")
    .argument("<id>", idHelp)
    .call(async (client, id: string) => reply("GetOrphanResponse", await client.getOrphan({ id }))),

  command(
    "region orphans adopt",
    "bring back lost writes; run in the region that lists them",
    "--prefix shop/prod/",
  )
    .argument("[id]", idHelp)
    .option("--prefix <folder>", prefixHelp, collect)
    .addOption(
      new Option(
        "--label <label>",
        "the new version's staging label; AWSCURRENT by default",
      ).conflicts("prefix"),
    )
    .addOptions([forceOption, ...planOptions])
    .call(async (client, id: string | undefined, flags: OrphanFlags, self: Command) => {
      requireChoice(id, flags);
      return id === undefined
        ? adoptFolders(client, flags, self)
        : adoptOne(client, id, flags, self);
    }),

  command("region orphans delete", "delete orphans permanently", "--prefix shop/prod/")
    .argument("[id]", idHelp)
    .option("--prefix <folder>", prefixHelp, collect)
    .addOptions(planOptions)
    .call(async (client, id: string | undefined, flags: OrphanFlags, self: Command) => {
      requireChoice(id, flags);
      if (id === undefined) return deleteFolders(client, flags, self);
      const { dryRun } = flags;
      const text = `The orphan ${dryRun === true ? "would be" : "is"} permanently deleted.`;
      await client.discardOrphan({ id, dryRun });
      return { json: {}, text };
    }),
];

function requireChoice(id: string | undefined, { prefix }: OrphanFlags): void {
  if ((id === undefined) !== (prefix === undefined)) return;
  throw new UsageError("Give either an orphan's ID or --prefix FOLDER");
}

async function adoptOne(
  client: HoldfastClient,
  id: string,
  options: OrphanFlags,
  self: Command,
): Promise<Output> {
  const { label, dryRun } = options;
  const plan = await client.adoptOrphan({ id, label, dryRun: true });
  await passHazards(
    plan.warnings.map((fact) => hazard("orphan_outdated", { fact })),
    self,
  );
  const message =
    dryRun === true ? plan : await writeSecret(client, "adoptOrphan", { id, label }, self);
  const has = dryRun === true ? "would have" : "has";
  const text = `${message.name ?? ""} ${has} it as version ${message.versionId ?? ""}.`;
  return reply("AdoptOrphanResponse", message, text);
}

async function adoptFolders(
  client: HoldfastClient,
  { prefix: prefixes, dryRun, yes }: OrphanFlags,
  self: Command,
): Promise<Output> {
  const plan = await client.adoptOrphan({ prefixes, dryRun: true }).catch((error: unknown) => {
    if (!isCallError(error) || error.code !== "batch_too_large") throw error;
    const remedy =
      "Nothing was adopted. Adopt some secrets first, each with its own --prefix NAME.";
    throw new CommandFailure(error.code, error.message, remedy);
  });
  const { effect, changes, related, left } = plan;
  const warnings = [...plan.warnings, relatedWarning(related)];
  const failure = describeBreak(plan);
  const mustConfirm = !failure && !(yes ?? dryRun);
  const shown = { effect, changed: [], lines: changes.map(adoptedLine), warnings, mustConfirm };
  if (failure) {
    for (const line of shown.lines) printErr(`${line}\n`);
    printEachWarning(warnings, self);
    throw failure;
  }
  const hazards = findAdoptionHazards(changes);
  const { shares, lines, writer } = await consentTo(client, { ...shown, hazards }, self);
  const adopt = () => writer.send("adoptOrphan", { prefixes, forced: changedSince(changes) });
  const result = dryRun ? plan : { ...(await withShares(client, shares, adopt)), effect };
  const summary = `Changes ${dryRun ? "that would be " : ""}adopted as one batch: ${result.changes.length}`;
  const text = [...lines, summary].join("\n");
  return reply("AdoptOrphanResponse", result, { text, isFailure: !dryRun && left.length > 0 });
}

/** The server rejects the same plans, but only after the operator has confirmed. */
function describeBreak({ effect }: AdoptOrphanResponse): CommandFailure | undefined {
  const broken = effect && breakMessage(effect);
  if (broken === undefined) return undefined;
  const remedy = `Nothing was adopted. If ${quotedCommand("region orphans list")} has what is missing, add its folder with another --prefix. If a lost change is the cause, name the other secrets with --prefix, or drop that one with ${quotedCommand("region orphans delete", { prefix: "NAME" })}.`;
  return new CommandFailure("environments_broken", broken, remedy);
}

async function deleteFolders(
  client: HoldfastClient,
  flags: OrphanFlags,
  self: Command,
): Promise<Output> {
  const { prefix: prefixes, dryRun } = flags;
  const plan = await client.discardOrphan({ prefixes, dryRun: true });
  const warning = relatedWarning(plan.related);
  if (warning !== undefined) printWarning(warning, self);
  const heading = "This permanently deletes the only copy of the lost writes of:";
  await confirmPlan([heading, ...plan.names].join("\n  "), flags);
  const result = dryRun ? plan : await client.discardOrphan({ prefixes });
  const text = `Secrets whose orphans ${dryRun ? "would be" : "are"} permanently deleted: ${result.names.length}`;
  return reply("DiscardOrphanResponse", result, text);
}
