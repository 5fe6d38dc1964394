// The commands for those who look after a fleet: which regions there are, which of them decides
// about which secrets, and what was left over when one took over from another.
import { setTimeout as pause } from "node:timers/promises";
import { Option, type Command } from "commander";
import { printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type {
  FailBackRequest,
  FailBackResponse,
  FailOverResponse,
  SwitchOverResponse,
} from "../../generated/public-contract.ts";
import { wholeNumber } from "../argument-values.ts";
import { runCommand, runInSomeRegion, type Output } from "../run-command.ts";
import { UsageError } from "../usage-error.ts";
import { requireTyped } from "./region-confirm.ts";
import { addIdentityCommands } from "./region-identities.ts";
import { addOrphanCommands } from "./region-orphans.ts";
import { addProtectionCommands, findingsText } from "./region-protection.ts";

/** One call works for some seconds, and the next goes on. */
const patient = { deadlineMs: 20_000 };

export function addRegionCommands(region: Command): void {
  addStatus(region);
  addInvite(region);
  addJoin(region);
  addProtectionCommands(region);
  addSwitchover(region);
  addFailover(region);
  addFailback(region);
  addCompare(region);
  addForget(region);
  addIdentityCommands(
    region.command("identities").description("principals, policies and keys, alike in regions"),
  );
  addOrphanCommands(region.command("orphans").description("what a region alone had written"));
}

function addStatus(region: Command): void {
  region
    .command("status")
    .description("list the regions that this one knows, and how far each is behind")
    .action(async (_options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "ListRegionsResponse",
        message: await client.regions("ListRegions", {}),
        columns: {
          list: "Regions",
          members: [
            "Region",
            "HeardAt",
            "Owed",
            "Failed",
            "Changes",
            "BehindSeconds",
            "HasOrphans",
            "Trouble",
          ],
        },
      }));
    });
}

function addInvite(region: Command): void {
  region
    .command("invite")
    .description("make a ticket with which one other region may get to know this one")
    .option("--valid <seconds>", "how long it can be used; an hour unless given", wholeNumber)
    .action(async ({ valid }: { readonly valid?: number }, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.regions("InviteRegion", { lifetimeSeconds: valid });
        const text = `${message.ticket ?? ""}\n`;
        return { kind: "message", name: "InviteRegionResponse", message, text };
      });
    });
}

function addJoin(region: Command): void {
  region
    .command("join")
    .description("make this region and the one that gave the ticket known to each other")
    .argument("<ticket>", "as `holdfast region invite` printed it in the other region")
    .action(async (ticket: string, _options: object, command: Command) => {
      await runCommand(
        command,
        async (client) => {
          const message = await client.regions("JoinRegion", { ticket });
          const text = `This region and ${message.region ?? ""} know each other.\n`;
          return { kind: "message", name: "JoinRegionResponse", message, text };
        },
        patient,
      );
    });
}

interface MoveFlags {
  readonly prefix?: string;
  readonly secret?: string;
  readonly dryRun?: true;
  readonly yes?: true;
  readonly wait: number;
}

function withScope(command: Command): Command {
  return command
    .option("--prefix <text>", "only secrets whose names begin with it")
    .addOption(new Option("--secret <name>", "only the secret of this name").conflicts("prefix"))
    .option("--dry-run", "tell what would be done, and do nothing")
    .option("--yes", "do not ask for the region to be typed again")
    .option("--wait <seconds>", "how long it may take; 300 unless given", wholeNumber, 300);
}

/** A name is sent as a prefix too: a release that knows only those must not move everything. */
function scopeOf({ prefix, secret, dryRun }: MoveFlags): FailBackRequest {
  return { prefix: secret ?? prefix, name: secret, dryRun };
}

function addSwitchover(region: Command): void {
  withScope(region.command("switchover"))
    .description("make another region the home of this one's secrets; nothing is lost")
    .requiredOption("--to <region>", "the region that decides from then on")
    .action(async (flags: MoveFlags & { readonly to: string }, command: Command) => {
      await runCommand(
        command,
        async (client) => {
          const { to } = flags;
          await requireTyped(flags, to, `${to} would decide about secrets of this region.`);
          const answer = await untilComplete(flags, (scope) =>
            client.regions("SwitchOver", { to, ...scope }),
          );
          return toldMove("SwitchOverResponse", flags, answer, movedText(flags, answer, to));
        },
        patient,
      );
    });
}

function addFailover(region: Command): void {
  withScope(region.command("failover"))
    .description("take over secrets whose home does not answer")
    .requiredOption("--to <region>", "the region that takes over, which is asked for it")
    .option("--from <region>", "the region that does not answer, where there are several")
    .action(
      async (
        flags: MoveFlags & { readonly to: string; readonly from?: string },
        command: Command,
      ) => {
        const run = await runInSomeRegion(command, (client) => failOver(client, flags), patient);
        if (run !== undefined) return;
        throw new UsageError(
          `Cannot ask ${flags.to}, which takes over: neither HOLDFAST_ENDPOINT nor ` +
            "HOLDFAST_OTHER_REGIONS names it",
        );
      },
    );
}

/** Nothing in a region that is not the one that takes over. */
async function failOver(
  client: HoldfastClient,
  flags: MoveFlags & { readonly to: string; readonly from?: string },
): Promise<Output | undefined> {
  const { to, from } = flags;
  const { region: asked = "" } = await client.regions("ListRegions", {});
  if (asked !== to) return undefined;
  const preview = await client.regions("FailOver", { from, ...scopeOf(flags), dryRun: true });
  printErr(`${reportText(preview)}${riskText(preview)}`);
  await requireTyped(flags, to, `${to} would take over. Secrets: ${preview.secrets ?? 0}.`);
  const answer = await untilComplete(flags, (scope) =>
    client.regions("FailOver", { from, ...scope }),
  );
  return toldMove(
    "FailOverResponse",
    flags,
    answer,
    `${movedText(flags, answer, to)}${lossText(answer)}`,
  );
}

function addFailback(region: Command): void {
  withScope(region.command("failback"))
    .description("give secrets back to the region they were taken over from; nothing is lost")
    .action(async (flags: MoveFlags, command: Command) => {
      await runCommand(
        command,
        async (client) => {
          const { to } = await client.regions("FailBack", { ...scopeOf(flags), dryRun: true });
          const back = to.join(", ");
          if (to.length > 0) await requireTyped(flags, back, `Secrets would go back to ${back}.`);
          const answer = await untilComplete(flags, (scope) => client.regions("FailBack", scope));
          return toldMove(
            "FailBackResponse",
            flags,
            { ...answer, to },
            movedText(flags, answer, back),
          );
        },
        patient,
      );
    });
}

function addCompare(region: Command): void {
  region
    .command("compare")
    .description("compare the copies in another region with what they are copies of, and mend them")
    .argument("<region>", "the other region")
    .option("--decide", "decide from now on about secrets that nobody can change")
    .action(async (name: string, { decide }: { readonly decide?: true }, command: Command) => {
      await runCommand(
        command,
        async (client) => {
          const message = await client.regions("CompareRegion", { region: name, decide });
          const { repaired = 0, stranded, undecided } = message;
          const left = stranded
            .map((each) => `A copy that is not kept up to date: ${each}\n`)
            .join("");
          const waiting = undecided
            .map((each) => `Nobody can change it, see --decide: ${each}\n`)
            .join("");
          return told(
            "CompareRegionResponse",
            message,
            `Copies that differed: ${repaired}\n${left}${waiting}`,
          );
        },
        patient,
      );
    });
}

function addForget(region: Command): void {
  region
    .command("forget")
    .description("forget a region that will not come back, and every copy that it had")
    .argument("<region>", "the region")
    .option("--dry-run", "tell what would be done, and do nothing")
    .option("--yes", "do not ask for the region to be typed again")
    .action(async (name: string, flags: Pick<MoveFlags, "yes" | "dryRun">, command: Command) => {
      await runCommand(
        command,
        async (client) => {
          await requireTyped(flags, name, `${name} would be forgotten, with every copy there.`);
          const { dryRun } = flags;
          const message = await client.regions("ForgetRegion", { region: name, dryRun });
          const [is, had] = dryRun === true ? ["would be", "have"] : ["is", "had"];
          const text = `${name} ${is} forgotten. Secrets that ${had} a copy there: ${message.secrets ?? 0}\n`;
          return told("ForgetRegionResponse", message, text);
        },
        patient,
      );
    });
}

type Moved = SwitchOverResponse | FailOverResponse | FailBackResponse;

/** Goes on where the last call stopped. What waits for its copy is given time to catch up. */
async function untilComplete<Answer extends Moved>(
  flags: MoveFlags,
  ask: (scope: FailBackRequest) => Promise<Answer>,
): Promise<Answer> {
  const { dryRun, wait } = flags;
  const end = performance.now() + wait * 1_000;
  let secrets = 0;
  for (;;) {
    const answer = await ask(scopeOf(flags));
    secrets += answer.secrets ?? 0;
    if (answer.complete === true || dryRun === true || performance.now() > end) {
      return { ...answer, secrets };
    }
    await pause(200);
  }
}

function movedText({ dryRun }: MoveFlags, answer: Moved, to: string): string {
  const { secrets = 0, complete } = answer;
  if (secrets === 0 && complete === true) {
    return "Nothing to do: the secrets have already moved, or none matches.\n";
  }
  if (dryRun === true) return `Secrets that would get ${to} for their home: ${secrets}\n`;
  const waiting = "waiting" in answer ? answer.waiting : [];
  const left = waiting.map((name) => `Its copy has yet to hear: ${name}\n`).join("");
  const rest = complete === true ? "" : "Not all are done: the same command goes on.\n";
  return `Secrets that have ${to} for their home now: ${secrets}\n${left}${rest}`;
}

function riskText({ from = "", heardAt }: FailOverResponse): string {
  const last = heardAt === undefined ? "never" : `last at ${new Date(heardAt).toISOString()}`;
  return (
    `${from} was heard ${last}. What it took after that, and what is listed as announced, is not ` +
    "here. If it still runs, it goes on until it hears of this; what it writes alone is kept aside.\n"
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

function lossText({ announced, from = "" }: FailOverResponse): string {
  const names = announced.map((name) => `Announced by ${from}, and not here: ${name}\n`).join("");
  return (
    `${names}When ${from} is back, \`holdfast region orphans list\` there tells exactly what had not ` +
    "arrived.\n"
  );
}

function told(name: string, message: object, text: string): Output {
  return { kind: "message", name, message, text };
}

/** A script must not go on to stop a region that is still the home of something. */
function toldMove(name: string, { dryRun }: MoveFlags, message: Moved, text: string): Output {
  const isFailure = dryRun !== true && message.complete !== true;
  return { kind: "message", name, message, text, isFailure };
}
