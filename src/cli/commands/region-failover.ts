// `holdfast region switchover`, `failover` and `failback`: they change secrets' primary region.
import { Option, type Command } from "commander";
import { printErr, oneLine } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { checkEnvironments } from "../../contract/health/environments.ts";
import {
  defaultMoveWaitSeconds,
  isPartlyCounted,
  untilComplete,
  describeConsulted,
  describeTornBatch,
  findFailoverHazards,
  findSwitchoverHazards,
} from "../../features/replication/shared/region-moves.ts";
import type {
  FailBackRequest,
  FailBackResponse,
  FailOverResponse,
  SwitchOverResponse,
} from "../../generated/public-contract.ts";
import { command } from "../core/command.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { isCallError, unlessDenied, UsageError } from "../core/errors.ts";
import { passHazards } from "../core/hazards.ts";
import { confirm, forceOption, planOptions, type PlanOptions } from "../core/input.ts";
import { print, printWarning, reply, type Output } from "../core/output.ts";
import { seconds } from "../core/time.ts";
import { findingLines } from "./doctor-region.ts";
import { findingsText, onlyLinked } from "./region-rules.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { parsePrefix } from "../../contract/name-prefix.ts";
import { MoveSource } from "./region-move-source.ts";

interface MoveFlags extends PlanOptions {
  readonly prefix?: string;
  readonly secret?: string;
  readonly wait: number;
}
type FailoverFlags = MoveFlags & { readonly to?: string; readonly from?: string };

type FailbackFlags = MoveFlags & { readonly keepNew?: true; readonly takeNew?: true };

const failbackHint =
  "To undo a switchover of single secrets, run the failback in the region that has them now.\n";

const waitingHint = `If a secret keeps waiting, ${quotedCommand("doctor")} in this region or the other one names the cause, such as a failed replica or an unfinished rotation.\n`;

/** One call works for some seconds, and the next continues. */
export const regionTimeout = { deadlineMs: 20_000 };

const moveOptions = [
  new Option("--prefix <prefix>", "only the secrets in this folder").argParser(parsePrefix),
  new Option("--secret <secret>", "only this secret").conflicts("prefix"),
  ...planOptions,
  new Option("--wait <duration>", "how long to wait for completion")
    .argParser(seconds)
    .default(defaultMoveWaitSeconds),
];

export const failoverCommands = [
  command(
    "region switchover",
    "make another region the primary, without data loss",
    "--to eu-west-1",
  )
    .option("--to <region>", "the new primary region, if there are several others")
    .addOptions([...moveOptions, forceOption])
    .call(async (client, flags: FailoverFlags, self: Command) => {
      const { to = await onlyLinked(client) } = flags;
      await requireReadiness(client, to, self);
      using source = await MoveSource.open({ client, self, ...regionTimeout });
      // The successor rejects a switchover to itself, so every response is the source's.
      const send = (scope: FailBackRequest) =>
        source.send(
          (each) => each.switchOver({ to, ...scope }),
          () => true,
        );
      const plan = await send({ ...scopeOf(flags), dryRun: true });
      const moved = await move(flags, { to, plan, send });
      const hint = flags.to === undefined && !moved.secrets ? await alreadyActive(client, to) : "";
      const text = movedText(flags, moved, to) + hint;
      await printResult(client, moveOutput("SwitchOverResponse", flags, moved, text), self);
    }, regionTimeout),

  command("region failover", "promote replicas whose primary region is unavailable", "--dry-run")
    .option("--to <region>", "the region that takes over; default: the standby")
    .option("--from <region>", "the unavailable region, if there are several others")
    .addOptions([...moveOptions, forceOption])
    .run(async (flags: FailoverFlags, self: Command) => {
      const { otherRegions = [], ...first } = clientOptionsOf(self);
      let unreachable: Error | undefined;
      for (const access of [first, ...otherRegions]) {
        using client = await connect({ ...access, ...regionTimeout });
        try {
          const { region = "" } = await client.clusterStatus();
          const isMeant = flags.to === undefined ? await mayTakeOver(client) : region === flags.to;
          if (!isMeant) continue;
          const judge = (plan: FailOverResponse) => requireCopy(client, plan, self);
          await printResult(client, await failOver(client, { ...flags, to: region }, judge), self);
          return;
        } catch (error) {
          if (!isCallError(error) || error.code !== "unreachable") throw error;
          unreachable = error;
        }
      }
      const { to = "the standby" } = flags;
      const cause = "neither HOLDFAST_ENDPOINT nor HOLDFAST_OTHER_REGIONS names it";
      const orHere =
        flags.to === undefined ? ", or add --to if the active region is to take over" : "";
      const advice = `The request goes to ${to} itself: name it with --endpoint or --profile${orHere}`;
      if (unreachable !== undefined) printWarning(`${advice}.`, self);
      throw unreachable ?? new UsageError(`Cannot fail over to ${to}: ${cause}. ${advice}`);
    }),

  command("region failback", "undo the last failover or switchover, without data loss", "")
    .addOptions(moveOptions)
    .option("--take-new", "also move the new secrets that did not join the takeover")
    .option("--keep-new", "leave the secrets that were created during the takeover here")
    .call(async (client, { keepNew, takeNew, ...flags }: FailbackFlags, self: Command) => {
      using source = await MoveSource.open({ client, self, ...regionTimeout });
      // The successor has nothing to return, and would report the failback as complete.
      const send = (scope: FailBackRequest) =>
        source.send(
          (each) => each.failBack({ ...scope, keepNew, takeNew }),
          (response) => response.to.length > 0,
        );
      const plan = await send({ ...scopeOf(flags), dryRun: true });
      const [{ to }, back] = [plan, plan.to.join(", ")];
      const moved = await move(flags, { to: back, plan, send });
      const isBack = moved.complete === true && flags.dryRun !== true && to.length > 0;
      const next = isBack
        ? `Run ${quotedCommand("doctor")} here and in ${back}: it lists what is left to do.\n`
        : "";
      const hint = to.length === 0 && moved.problems.length === 0 ? failbackHint : "";
      const text = movedText(flags, moved, back) + problemsText(moved) + next + hint;
      await printResult(
        client,
        moveOutput("FailBackResponse", flags, { ...moved, to }, text),
        self,
      );
    }, regionTimeout),
];

/** The active region is no default for a failover, unless it has taken over and is to continue. */
async function mayTakeOver(client: HoldfastClient): Promise<boolean> {
  const { region, identityHome, regions } = await client.listRegions({});
  if (identityHome !== region) return true;
  const { rules, standsInFor } = await client.listProtection({});
  // A retired region is stood in for too, but is not linked.
  return regions.some(
    ({ region: other = "" }) =>
      standsInFor.includes(other) && !rules.some(({ to }) => to === other),
  );
}

/** In a standby, a switchover without `--to` was probably meant for the other direction. */
async function alreadyActive(client: HoldfastClient, to: string): Promise<string> {
  if ((await client.listRegions({})).identityHome !== to) return "";
  return `${to} is the active region. To move the secrets here, run this command there.\n`;
}

async function requireReadiness(client: HoldfastClient, to: string, self: Command): Promise<void> {
  const readiness = await client.checkReadiness({ to }).catch((error: unknown) => {
    if (!isCallError(error)) throw error;
    printErr(`Readiness was not checked: ${oneLine(error.message)}\n`);
  });
  // A region that has only replicas has nothing left to move.
  const findings = readiness?.findings.filter(({ kind }) => kind !== "only_replicas") ?? [];
  if (findings.length > 0) printErr(`${to} is NOT ready to take over:\n${findingsText(findings)}`);
  await passHazards(findSwitchoverHazards(to, findings), self);
}

async function requireCopy(
  client: HoldfastClient,
  plan: FailOverResponse,
  self: Command,
): Promise<void> {
  const { prefix, secret } = self.opts<MoveFlags>();
  if (prefix || secret) return;
  const links = await unlessDenied(client.listRegions({}));
  await passHazards(findFailoverHazards(plan, links ?? { identityHome: plan.from }), self);
}

async function failOver(
  client: HoldfastClient,
  flags: FailoverFlags & { readonly to: string; readonly isStolen?: true },
  judge?: Move<FailOverResponse>["judge"],
): Promise<Output> {
  const { to, from } = flags;
  const send = (scope: FailBackRequest) => client.failOver({ from, ...scope });
  const plan = await send({ ...scopeOf(flags), dryRun: true });
  const moved = await move(flags, { to, plan, send, judge });
  const after = consultedText(moved, flags.dryRun ? "would be" : "were") + problemsText(moved);
  const losses = lossText(moved) + (flags.isStolen ? "" : orphansText(moved));
  const advice = balancerText(flags, moved) + standInText(moved);
  const text = movedText(flags, moved, to) + after + losses + advice;
  return moveOutput("FailOverResponse", flags, moved, text);
}

/** Fails over without a prompt, if that region is the primary of anything. */
export async function failOverFromStolen(
  client: HoldfastClient,
  from: string,
): Promise<Output | undefined> {
  const { identityHome, region: to = "" } = await client.listRegions({});
  const { secrets = 0 } = await client.failOver({ from, dryRun: true });
  if (secrets === 0 && identityHome !== from) return undefined;
  return failOver(client, { to, from, isStolen: true, yes: true, wait: defaultMoveWaitSeconds });
}

function consultedText(
  { consulted, from = "" }: FailOverResponse,
  were: "were" | "would be",
): string {
  return consulted
    .flatMap((each) => describeConsulted(each, { from, were }))
    .map((line) => `${oneLine(line)}\n`)
    .join("");
}

function problemsText({ problems }: { readonly problems: readonly string[] }): string {
  return problems.map((each) => `Problem: ${oneLine(each)}\n`).join("");
}

function scopeOf({ prefix, secret: name, dryRun }: MoveFlags): FailBackRequest {
  return { prefix, name, dryRun };
}

type Moved = SwitchOverResponse | FailOverResponse | FailBackResponse;

interface Move<Response> {
  /** The new primary regions. It is empty if a failback has nothing to return. */
  readonly to: string;
  readonly plan: Response;
  readonly send: (scope: FailBackRequest) => Promise<Response>;
  /** Throws for a hazard of the plan, which the operator has seen by then. */
  readonly judge?: ((plan: Response) => Promise<void>) | undefined;
}

/** Prints the plan, also with `--yes`, and carries it out once it is confirmed. */
async function move<Response extends Moved>(
  flags: MoveFlags,
  { to, plan, send, judge }: Move<Response>,
): Promise<Response> {
  printErr(planText(flags, plan));
  await judge?.(plan);
  if (flags.dryRun === true) return { ...plan, secrets: plan.secrets ?? 0 };
  if (to !== "") {
    printErr(`${oneLine(to)} will take over. Secrets: ${formatPlannedCount(plan)}.\n`);
    await confirm(flags, to);
  }
  return untilComplete(() => send(scopeOf(flags)), flags.wait);
}

function formatPlannedCount(plan: Moved): string {
  return `${isPartlyCounted(plan) ? "at least " : ""}${plan.secrets ?? 0}`;
}

function planText({ dryRun }: MoveFlags, plan: Moved): string {
  if ("consulted" in plan) {
    return reportText(plan) + riskText(plan) + (dryRun ? "" : consultedText(plan, "would be"));
  }
  const list = plan.cancelledProposals.map((each) => `  ${oneLine(each)}\n`).join("");
  return list && `The move cancels these proposals:\n${list}`;
}

/** The check of the environments comes last, and affects neither the result nor the exit code. */
async function printResult(client: HoldfastClient, result: Output, self: Command): Promise<void> {
  try {
    await print(result, self);
  } finally {
    if (self.opts<PlanOptions>().dryRun !== true) {
      printErr(
        findingLines(await checkEnvironments((request) => client.listEnvironments(request))),
      );
    }
  }
}

function movedText({ dryRun }: MoveFlags, response: Moved, to: string): string {
  const { secrets = 0, complete } = response;
  if (secrets === 0 && complete === true) {
    const hasProblems = "problems" in response && response.problems.length > 0;
    // A failover also moves the identities, and the lost region may have secrets that never came.
    return hasProblems || "consulted" in response
      ? "No secret was moved.\n"
      : "Nothing to do: no secret is left to move.\n";
  }
  const waiting = "waiting" in response ? response.waiting : [];
  const left = waiting.map((name) => `Waiting for its replica: ${name}\n`).join("");
  if (dryRun === true) {
    return `Secrets that would move to ${to}: ${formatPlannedCount(response)}\n${left}`;
  }
  const rest = complete === true ? "" : "Incomplete: run the same command again to continue.\n";
  return `Secrets moved to ${to}: ${secrets}\n${left}${rest}${left && waitingHint}`;
}

/** A move of only some secrets does not change which region is active. */
function balancerText(
  { prefix, secret, dryRun }: MoveFlags,
  { from = "" }: FailOverResponse,
): string {
  if ((prefix ?? secret ?? dryRun) !== undefined) return "";
  return `Remove ${from} from the load balancer until the regions are in contact again: if it is only cut off, it still reports that it is active.\n`;
}

function riskText({ from = "", heardAt }: FailOverResponse): string {
  const last = heardAt === undefined ? "never" : new Date(heardAt).toISOString();
  return (
    `Last contact with ${from}: ${last}. Writes that it had not replicated by then are missing ` +
    "here. If it is still running, it accepts writes until it learns of the failover; they become orphans. " +
    "Its pending proposals for these secrets are cancelled: propose them again here.\n"
  );
}

/** Before the operator confirms: what `region readiness` last said in the lost region. */
function reportText({ region, from = "", findings, findingsAt }: FailOverResponse): string {
  if (findingsAt === undefined) {
    return `${from} never reported its readiness: secrets without a replica cannot be counted.\n`;
  }
  const report = `${from}'s last readiness report (unchanged since ${new Date(findingsAt).toISOString()})`;
  if (findings.length === 0) return `${report} had no findings.\n`;
  return `${report} found:\n${findingsText(findings, region)}`;
}

function lossText({ announced, tornBatches, from = "" }: FailOverResponse): string {
  const names = announced
    .map((name) => `Announced by ${from}, but not received: ${name}\n`)
    .join("");
  const torn = tornBatches.map((batch) => `${oneLine(describeTornBatch(batch))}\n`).join("");
  return torn + names;
}

function orphansText({ from = "" }: FailOverResponse): string {
  return `When ${from} is back, ${quotedCommand("region orphans list")} there lists the writes that were not replicated.\n`;
}

function standInText({ region = "", from = "", standsIn }: FailOverResponse): string {
  if (standsIn !== false) return "";
  return (
    `${region} rejects requests that are signed for ${from} or use its ARNs. To serve unchanged ` +
    `applications, run ${quotedCommand("region stand-in enable", from)} in ${region}.\n`
  );
}

/** A script must not go on to stop a region that is still the primary of a secret. */
function moveOutput(name: string, { dryRun }: MoveFlags, message: Moved, text: string): Output {
  const hasProblems = "problems" in message && message.problems.length > 0;
  const isFailure = dryRun !== true && (message.complete !== true || hasProblems);
  return reply(name, message, { text, isFailure });
}
