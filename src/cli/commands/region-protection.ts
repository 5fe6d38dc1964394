// The commands that prepare for the loss of a region: protect, readiness and stand-in.
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { printable, printErr } from "../../base/terminal.ts";
import { HoldfastError } from "../../client/call-errors.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type {
  CheckReadinessResponse,
  ReadinessFinding,
  Tag,
} from "../../generated/public-contract.ts";
import { collectTag, wholeNumber } from "../argument-values.ts";
import { runCommand, type Output } from "../run-command.ts";
import { requireTyped } from "./region-confirm.ts";

/** An assessment reads every secret. */
const scanTimeout = { deadlineMs: 30_000 };

export function addProtectionCommands(region: Command): void {
  addProtect(region);
  addUnprotect(region);
  addRules(region);
  addReadiness(region);
  addStandIn(
    region.command("stand-in").description("accept requests that are addressed to another region"),
  );
}

interface RuleFlags {
  readonly to: string;
  readonly prefix?: string;
  readonly tag?: readonly Tag[];
}

function withRule(command: Command): Command {
  return command
    .requiredOption("--to <region>", "the region that holds the replicas")
    .option("--prefix <text>", "only secrets whose names start with it")
    .option("--tag <key=value>", "only secrets with this tag; may be repeated", collectTag);
}

function addProtect(region: Command): void {
  withRule(region.command("protect"))
    .description("replicate matching secrets, present and future, and what they depend on")
    .option("--wait <seconds>", "how long to wait for replicas; 0 to not wait", wholeNumber, 300)
    .action(async (flags: RuleFlags & { readonly wait: number }, command: Command) => {
      await runCommand(command, (client) => protect(client, flags), scanTimeout);
    });
}

async function protect(
  client: HoldfastClient,
  { to, prefix, tag: tags, wait }: RuleFlags & { readonly wait: number },
): Promise<Output> {
  const added = await client.regions("ProtectRegion", { to, prefix, tags });
  const rule = added.added === true ? "Added the rule.\n" : "The rule already exists.\n";
  if (wait === 0) {
    return { kind: "message", name: "ProtectRegionResponse", message: added, text: rule };
  }
  printErr(rule);
  const message = await followProgress(client, to, wait);
  const { ruleSecrets = 0, ruleInSync = 0 } = message;
  const isFailure = ruleInSync < ruleSecrets || isBlocked(message);
  const problems = message.findings.filter(({ kind = "" }) => obstacles.includes(kind));
  const text = isFailure
    ? `${progressText(message)}${findingsText(problems)}The rule stays in force, and replication ` +
      "continues in the background as soon as it can.\n"
    : `${progressText(message)}Next: holdfast region readiness --to ${to}\n`;
  return { kind: "message", name: "CheckReadinessResponse", message, text, isFailure };
}

/** Findings that waiting does not resolve, and those that explain a wait without end. */
const blockers = ["identities_not_shared", "upgrade_needed"];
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
    const asked = performance.now();
    const isLate = asked > begun + waitSeconds * 1_000;
    const status = await client.regions("CheckReadiness", { to }).catch((error: unknown) => {
      if (isLate || !(error instanceof HoldfastError && transient.has(error.code))) throw error;
    });
    if (status !== undefined) {
      // Identities take a moment to arrive in a region that was just told to follow.
      const isStuck = isBlocked(status) && asked > begun + 3_000;
      if (isLate || isStuck || isSettled(status)) return status;
      if (progressText(status) !== shown) printErr((shown = progressText(status)));
    }
    // The leader should spend its time replicating, not counting.
    await pause(Math.min(Math.max(250, 3 * (performance.now() - asked)), 10_000));
  }
}

function isSettled(status: CheckReadinessResponse): boolean {
  const { ruleSecrets = 0, ruleInSync = 0, ruleFailed = 0 } = status;
  return !isBlocked(status) && ruleInSync + ruleFailed >= ruleSecrets;
}

function progressText({ to = "", ruleSecrets = 0, ruleInSync = 0 }: CheckReadinessResponse) {
  return `Protected in ${to}: ${ruleInSync} of ${ruleSecrets} secrets\n`;
}

function addUnprotect(region: Command): void {
  withRule(region.command("unprotect"))
    .description("remove a rule, and the replicas that only it asked for")
    .option("--yes", "do not ask for the region to be typed again")
    .action(async (flags: RuleFlags & { readonly yes?: true }, command: Command) => {
      await runCommand(command, async (client) => {
        const { to, prefix, tag: tags } = flags;
        await requireTyped(flags, to, `The replicas of this rule in ${to} would be deleted.`);
        const message = await client.regions("UnprotectRegion", { to, prefix, tags });
        const isFailure = message.removed !== true;
        const text = isFailure
          ? "There is no such rule. `holdfast region rules` lists them.\n"
          : `Removed the rule. Its replicas in ${to} are deleted in the background.\n`;
        return { kind: "message", name: "UnprotectRegionResponse", message, text, isFailure };
      });
    });
}

function addRules(region: Command): void {
  region
    .command("rules")
    .description("list the protection rules of this region")
    .action(async (_options: object, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.regions("ListProtection", {});
        const lines = message.rules.map(({ to = "", prefix = "", tags }) => {
          const flags = tags.map(
            ({ key = "", value = "" }) => ` --tag ${quoted(`${key}=${value}`)}`,
          );
          return `--to ${to}${prefix === "" ? "" : ` --prefix ${quoted(prefix)}`}${flags.join("")}\n`;
        });
        const text = lines.length === 0 ? "There are no rules.\n" : lines.join("");
        return { kind: "message", name: "ListProtectionResponse", message, text };
      });
    });
}

/** As a shell reads it, so that a listed rule can be pasted after `unprotect`. */
function quoted(text: string): string {
  return /^[\w/+=.@:-]+$/.test(text) ? text : `'${printable(text).replaceAll("'", `'\\''`)}'`;
}

function addReadiness(region: Command): void {
  region
    .command("readiness")
    .description("show what would break if this region were lost now; exits with 1 if anything")
    .requiredOption("--to <region>", "the region that would take over")
    .option("--max-lag <seconds>", "replication lag to tolerate; 5 unless given", wholeNumber)
    .action(async ({ to, maxLag }: { to: string; maxLag?: number }, command: Command) => {
      await runCommand(
        command,
        async (client) => {
          const message = await client.regions("CheckReadiness", { to, maxLagSeconds: maxLag });
          const { region: from = "", ready = false, secrets = 0, inSync = 0, findings } = message;
          const verdict = `${to} is ${ready ? "ready" : "NOT ready"} to take over from ${from}.`;
          const text = `${verdict} Secrets in sync: ${inSync} of ${secrets}\n${findingsText(findings)}`;
          const name = "CheckReadinessResponse";
          return { kind: "message", name, message, text, isFailure: !ready };
        },
        scanTimeout,
      );
    });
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

function addStandIn(standIn: Command): void {
  const settings = [
    ["enable", "accept requests signed for a region, and its ARNs, with its policy decisions"],
    ["disable", "stop accepting them"],
  ] as const;
  for (const [name, description] of settings) {
    standIn
      .command(name)
      .description(description)
      .argument("<region>", "the region that applications are configured for")
      .action(async (region: string, _options: object, command: Command) => {
        const enabled = name === "enable";
        await runCommand(command, async (client) => ({
          kind: "message",
          name: "SetStandInResponse",
          message: await client.regions("SetStandIn", { region, enabled }),
          text: `This region ${enabled ? "accepts" : "rejects"} requests addressed to ${region}.\n`,
        }));
      });
  }
  standIn
    .command("list")
    .description("list the regions that this one stands in for")
    .action(async (_options: object, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.regions("ListProtection", {});
        const text = `This region stands in for: ${message.standsInFor.join(", ") || "none"}\n`;
        return { kind: "message", name: "ListProtectionResponse", message, text };
      });
    });
}
