// `holdfast region`: preparing for the loss of a region with protect, readiness and stand-in.
import { setTimeout as pause } from "node:timers/promises";
import { Option, type Command } from "commander";
import { printable, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { hazard } from "../../contract/hazards.ts";
import { readinessVerdict } from "../../contract/health/readiness-checks.ts";
import type { CheckReadinessResponse, ReadinessFinding } from "../../generated/public-contract.ts";
import { collectTag, command, group, type CliCommand, type KeyValue } from "../core/command.ts";
import { CommandFailure, isCallError, unlessDenied, UsageError } from "../core/errors.ts";
import { passHazards } from "../core/hazards.ts";
import { confirm, forceOption, yesOption, type PlanOptions } from "../core/input.ts";
import { printWarning, reply, type Output } from "../core/output.ts";
import { seconds } from "../core/time.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { formatPrefix, parsePrefix } from "../../contract/name-prefix.ts";
import { findStoppedEnvironments } from "../../features/replication/shared/stopped-environments.ts";
import { listUsedKeys } from "./used-keys.ts";

interface RuleFlags {
  readonly to?: string;
  readonly prefix?: string;
  readonly tag?: readonly KeyValue[];
}

/** An assessment reads every secret. */
const scanTimeout = { deadlineMs: 30_000 };

const ruleExample = "--to eu-west-1 --prefix prod/";
const ruleOptions = [
  new Option("--to <region>", "the region that holds the replicas, if there are several others"),
  new Option("--prefix <prefix>", "only the secrets in this folder"),
  new Option("--tag <key=value>", "only secrets with this tag; repeatable").argParser(collectTag),
];

export const ruleCommands = [
  command(
    "region protect",
    "replicate matching secrets, present and future, with their keys and functions",
    ruleExample,
  )
    .addOptions(ruleOptions)
    .option("--wait <duration>", "how long to wait for replicas; 0 to not wait", seconds, 300)
    .call(protect, scanTimeout),

  command("region unprotect", "remove a rule, and the replicas that only it requires", ruleExample)
    .addOptions([...ruleOptions, forceOption, yesOption])
    .call(unprotect, scanTimeout),

  command("region rules", "list this region's protection rules and stand-ins", "").call(
    async (client) => {
      const message = await client.listProtection({});
      const lines = message.rules.map(({ to = "", prefix = "", tags }) => {
        const flags = tags.map(({ key = "", value = "" }) => ` --tag ${quoted(`${key}=${value}`)}`);
        return `--to ${to}${prefix === "" ? "" : ` --prefix ${quoted(formatPrefix(prefix))}`}${flags.join("")}`;
      });
      const others = message.standsInFor.map((each) => `\nThis region stands in for ${each}.`);
      const text = (lines.join("\n") || "There are no rules.") + others.join("");
      return reply("ListProtectionResponse", message, text);
    },
  ),

  command(
    "region readiness",
    "show what would break if the active region were lost; exits with 1 if not ready",
    "--to eu-west-1",
  )
    .option("--to <region>", "the region that would take over; default: the standby")
    .option("--max-lag <duration>", "replication lag to tolerate; 5s by default", seconds)
    .call(async (client, flags: { to?: string; maxLag?: number }) => {
      const { to = await standbyOf(client), maxLag } = flags;
      const message = await client.checkReadiness({ to, maxLagSeconds: maxLag });
      const text = readinessText(message);
      const verdict = readinessVerdict(message.findings);
      return reply("CheckReadinessResponse", message, { text, verdict });
    }, scanTimeout),

  group("region stand-in", "accept requests that are addressed to another region"),

  standInCommand(
    "enable",
    "accept requests signed for a region, and its ARNs, with its policy decisions",
  ),
  standInCommand("disable", "stop accepting requests addressed to a region"),
];

function standInCommand(verb: "enable" | "disable", description: string): CliCommand {
  const enabled = verb === "enable";
  return command(`region stand-in ${verb}`, description, "us-east-1")
    .argument("<region>", "the region that applications are configured for")
    .addOptions(enabled ? [] : [forceOption, yesOption])
    .call(async (client, region: string, _options: object, self: Command) => {
      const before = enabled ? undefined : await unlessDenied(client.listProtection({}));
      if (before?.standsInFor.includes(region) === false) await requireLinked(client, [region]);
      else if (!enabled) {
        const keys = await listUsedKeys(client);
        await passHazards(keys ? [hazard("key_arns_in_use", { keys, region })] : [], self);
      }
      const text = `This region ${enabled ? "accepts" : "rejects"} requests addressed to ${region}.`;
      return reply("SetStandInResponse", await client.setStandIn({ region, enabled }), text);
    });
}

/** The default of `--to`. Throws `UsageError` unless exactly one region is linked. */
export async function onlyLinked(client: HoldfastClient): Promise<string> {
  const names = (await client.listRegions({})).regions.map(({ region = "" }) => region);
  const [only, second] = names;
  if (only === undefined) {
    throw new UsageError(
      `No region is linked with this one: begin with ${quotedCommand("region invite", { standby: true })}`,
    );
  }
  if (second !== undefined) throw new UsageError(`Add --to with one of ${names.join(", ")}`);
  return only;
}

async function standbyOf(client: HoldfastClient): Promise<string> {
  const { region = "", identityHome = region } = await client.listRegions({});
  return identityHome === region ? onlyLinked(client) : region;
}

export function readinessText(message: CheckReadinessResponse): string {
  const { region: from = "", to = "", ready = false, secrets = 0, inSync = 0 } = message;
  const warnings = findingsText(message.warnings);
  const heading = `${to} is ${ready ? "ready" : "NOT ready"} to take over from ${from}.`;
  return (
    `${heading} Secrets in sync: ${inSync} of ${secrets}\n${findingsText(message.findings)}` +
    (warnings && `Warnings:\n${warnings}`)
  );
}

/** For a call that accepts any region, and would do nothing. */
export async function requireLinked(
  client: HoldfastClient,
  names: readonly string[],
): Promise<void> {
  const links = names.length === 0 ? undefined : await unlessDenied(client.listRegions({}));
  const unknown = names.find((name) => links?.regions.every(({ region }) => region !== name));
  if (unknown === undefined) return;
  const hint = `Run ${quotedCommand("region status")} to see the linked regions.`;
  throw new CommandFailure("region_unknown", `This region is not linked with ${unknown}`, hint);
}

async function protect(
  client: HoldfastClient,
  flags: RuleFlags & { readonly wait: number },
): Promise<Output> {
  const { to = await onlyLinked(client), prefix: typed = "", tag: tags, wait } = flags;
  const prefix = parsePrefix(typed);
  if (prefix === `${typed}/`) await requireFolder(client, typed);
  const added = await client.protectRegion({ to, prefix, tags });
  const rule = added.added === true ? "Added the rule.\n" : "The rule already exists.\n";
  if (wait === 0) return reply("ProtectRegionResponse", added, rule);
  printErr(rule);
  const message = await followProgress(client, to, wait);
  const { ruleSecrets = 0, ruleInSync = 0 } = message;
  const isFailure = ruleInSync < ruleSecrets || isBlocked(message);
  const problems = message.findings.filter(({ kind = "" }) => obstacles.includes(kind));
  const text = isFailure
    ? `${progressText(message)}${findingsText(problems)}The rule stays in force, and replication ` +
      "continues in the background as soon as it can.\n"
    : `${progressText(message)}Next: ${commandLine("region readiness", { to })}\n`;
  return reply("CheckReadinessResponse", message, { text, isFailure });
}

/** A rule may precede its secrets, so nothing else would reveal a prefix that is no folder. */
async function requireFolder(client: HoldfastClient, name: string): Promise<void> {
  const found = await unlessDenied(client.listFolder({ prefix: `${name}/`, maxResults: 1 }));
  if (!found || found.isPartial || found.folders.length + found.secretList.length > 0) return;
  throw new UsageError(
    `${name}/ has no secrets: write ${name}/ for that folder, or ${name}* for all names that start so`,
  );
}

async function unprotect(
  client: HoldfastClient,
  flags: RuleFlags & PlanOptions,
  self: Command,
): Promise<Output> {
  const { to = await onlyLinked(client), prefix, tag: tags } = flags;
  const rule = { to, prefix: prefix && parsePrefix(prefix), tags };
  const plan = await unlessDenied(client.planUnprotectRegion(rule)).catch((error: unknown) => {
    // No failure of the plan may prevent the removal. The removal itself reports a denial.
    if (!isCallError(error)) throw error;
    printWarning(`Could not check which environments would stop. ${error.message}`, self);
  });
  await passHazards(plan ? findStoppedEnvironments(to, plan) : [], self);
  await confirm(flags, to, `The replicas of this rule in ${to} would be deleted.`);
  const message = await client.unprotectRegion(rule);
  const isFailure = message.removed !== true;
  const text = isFailure
    ? `There is no such rule. ${quotedCommand("region rules")} lists them.`
    : `Removed the rule. Its replicas in ${to} are deleted in the background.`;
  return reply("UnprotectRegionResponse", message, { text, isFailure, isUnmatched: true });
}

/** Waiting cannot resolve `blockers`. `obstacles` explain why a wait does not finish. */
const blockers = ["identities_not_shared"];
const obstacles = [...blockers, "unreachable", "failed_replica"];

function isBlocked({ findings }: CheckReadinessResponse): boolean {
  return findings.some(({ kind = "" }) => blockers.includes(kind));
}

/** Errors of a leader change: the next leader continues the work. */
const transient: ReadonlySet<string> = new Set([
  "unreachable",
  "no_leader",
  "timed_out",
  "outcome_unknown",
]);

async function followProgress(
  client: HoldfastClient,
  to: string,
  waitSeconds: number,
): Promise<CheckReadinessResponse> {
  const begun = performance.now();
  let shown = "";
  for (;;) {
    const startedMs = performance.now();
    const isLate = startedMs > begun + waitSeconds * 1_000;
    const status = await client.checkReadiness({ to }).catch((error: unknown) => {
      if (isLate || !(isCallError(error) && transient.has(error.code))) throw error;
    });
    if (status !== undefined) {
      // Identities take a moment to arrive in a region that was just told to follow.
      const isStuck = isBlocked(status) && startedMs > begun + 3_000;
      if (isLate || isStuck || isSettled(status)) return status;
      const cut = status.findings.filter(({ kind }) => kind === "unreachable");
      const text = progressText(status) + findingsText(cut);
      if (text !== shown) printErr((shown = text));
    }
    // The leader should spend its time replicating, not counting.
    await pause(Math.min(Math.max(250, 3 * (performance.now() - startedMs)), 10_000));
  }
}

function isSettled(status: CheckReadinessResponse): boolean {
  const { ruleSecrets = 0, ruleInSync = 0, ruleFailed = 0 } = status;
  return !isBlocked(status) && ruleInSync + ruleFailed >= ruleSecrets;
}

function progressText({ to = "", ruleSecrets = 0, ruleInSync = 0 }: CheckReadinessResponse) {
  return `Protected in ${to}: ${ruleInSync} of ${ruleSecrets} secrets\n`;
}

/** As a shell reads it, so that a listed rule can be pasted after `unprotect`. */
function quoted(text: string): string {
  return /^[\w/+=.@:-]+$/.test(text) ? text : `'${printable(text).replaceAll("'", `'\\''`)}'`;
}

/** `only`: fixes in other regions are left out, as when those are down. */
export function findingsText(findings: readonly ReadinessFinding[], only?: string): string {
  const paragraphs = findings.map(({ summary = "", count = 0, examples, fixes }) => {
    const more = count - examples.length;
    const lines = [
      ...examples,
      ...(more > 0 && examples.length > 0 ? [`and ${more} more`] : []),
      ...fixes
        .filter(({ region }) => only === undefined || region === only)
        .map(({ region = "", command = "" }) => `Fix, in ${region}: ${command}`),
    ];
    const details = lines.map((line) => `  ${printable(line)}\n`).join("");
    return `\n${printable(summary)}: ${count}\n${details}`;
  });
  return paragraphs.length === 0 ? "" : `${paragraphs.join("")}\n`;
}
