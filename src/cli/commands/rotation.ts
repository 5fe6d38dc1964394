// The commands that tell how secrets are rotated, and what to do about a rotation that went wrong.
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import type {
  DescribeRotationResponse,
  RotationFinding,
  RotationMoment,
} from "../../generated/public-contract.ts";
import { allPages } from "../all-pages.ts";
import { wholeNumber } from "../argument-values.ts";
import { AnsweredNo } from "../answered-no.ts";
import { runCommand, type Output } from "../run-command.ts";
import { addFunctionCommands } from "./rotation-functions.ts";

export function addRotationOrders(rotation: Command): void {
  addList(rotation);
  addShow(rotation);
  addRun(rotation);
  addCheck(rotation);
  addRetry(rotation);
  addCancelRotation(rotation, "cancel");
  addAbandon(rotation);
  addFunctionCommands(
    rotation.command("function").description("see and change which functions rotate secrets"),
  );
}

interface ListOptions {
  readonly failed?: true;
  readonly limit?: number;
  readonly nextToken?: string;
}

function addList(rotation: Command): void {
  rotation
    .command("list")
    .description("list the rotations of the region; what is due next comes first")
    .option("--failed", "only those that failed")
    .option("--limit <count>", "one page of so many, 1 to 100; all unless given", wholeNumber)
    .option("--next-token <token>", "where the page before ended")
    .action(async ({ failed, limit, nextToken }: ListOptions, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "ListRotationsResponse",
        message: await (limit === undefined
          ? allPages({ items: "rotations", next: "nextToken" }, (token = nextToken) =>
              client.listRotations({ failed, nextToken: token }),
            )
          : client.listRotations({ failed, maxResults: limit, nextToken })),
        columns: {
          list: "Rotations",
          members: ["Name", "Enabled", "State", "Step", "DueDate", "NextRotationDate", "Problem"],
        },
      }));
    });
}

function addShow(rotation: Command): void {
  rotation
    .command("show")
    .description("tell how a secret is rotated, and what happened in its last rotations")
    .argument("<id>", "name or ARN")
    .action(async (secretId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.describeRotation({ secretId });
        return { kind: "message", name: "DescribeRotationResponse", message, text: told(message) };
      });
    });
}

/** A line each for what there is to know, then a line for each thing that happened. */
function told(message: DescribeRotationResponse): string {
  const happened = message.timelines.flatMap(({ versionId, purpose, moments }) => [
    "",
    `${purpose === "test" ? "Test" : "Rotation"} to version ${oneLine(versionId ?? "")}`,
    ...moments.map(momentLine),
  ]);
  return `${[...factLines(message), ...happened].join("\n")}\n`;
}

function factLines({ rotation = {}, ...how }: DescribeRotationResponse): readonly string[] {
  const { scheduleExpression, automaticallyAfterDays } = how.rotationRules ?? {};
  const schedule = scheduleExpression ?? daysOf(automaticallyAfterDays) ?? "none";
  const facts: readonly (readonly [string, string | undefined])[] = [
    ["Secret", rotation.name],
    ["Function", how.rotationLambdaArn ?? "none: this secret was never rotated"],
    ["Schedule", rotation.enabled === true ? schedule : "off"],
    ["State", rotation.state],
    ["Problem", rotation.problem],
    ["Last rotated", timeOf(rotation.lastRotatedDate)],
    ["Next rotation by", timeOf(rotation.nextRotationDate)],
    ["Next attempt", timeOf(rotation.dueDate)],
  ];
  return facts.flatMap(([what, fact]) =>
    fact === undefined ? [] : [`${`${what}:`.padEnd(18)}${oneLine(fact)}`],
  );
}

function momentLine({
  date,
  attempt = 0,
  step = "",
  outcome = "",
  reason,
}: RotationMoment): string {
  const why = reason === undefined ? "" : `: ${oneLine(reason)}`;
  return `  ${timeOf(date) ?? ""}  attempt ${attempt}  ${step.padEnd(6)}  ${outcome}${why}`;
}

function daysOf(days: number | undefined): string | undefined {
  return days === undefined ? undefined : `every ${days} days`;
}

function timeOf(date: number | undefined): string | undefined {
  return date === undefined ? undefined : new Date(date).toISOString();
}

function addRun(rotation: Command): void {
  rotation
    .command("run")
    .description("rotate a secret now, as it is configured")
    .argument("<id>", "name or ARN")
    .action(async (secretId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "RotateSecretResponse",
        message: await client.rotateSecret({ secretId }),
      }));
    });
}

/** The function itself may wait half a minute for a database. */
const patient = { deadlineMs: 45_000 };

interface CheckOptions {
  readonly function?: string;
  readonly strict?: true;
}

function addCheck(rotation: Command): void {
  rotation
    .command("check")
    .description("try what a rotation will need, and change nothing")
    .argument("<id>", "name or ARN")
    .option("--function <name>", "name or ARN of the function to try, if not the secret's own")
    .option("--strict", "also exit with 1 if a step could not be tried")
    .action(async (secretId: string, options: CheckOptions, command: Command) => {
      const findings: RotationFinding[] = [];
      await runCommand(
        command,
        async (client): Promise<Output> => {
          const request = { secretId, rotationLambdaArn: options.function };
          const message = await client.checkRotation(request);
          findings.push(...message.findings);
          const columns = { list: "Findings", members: ["Verdict", "Sentence"] };
          return { kind: "message", name: "CheckRotationResponse", message, columns };
        },
        patient,
      );
      if (findings.some(({ verdict }) => verdict === "fails")) throw new AnsweredNo();
      if (findings.every(({ verdict }) => verdict === "works")) return;
      printErr(
        "Warning: the check is incomplete. Nothing failed, but the rotation is not guaranteed: " +
          'read the "untried" findings.\n',
      );
      if (options.strict === true) throw new AnsweredNo();
    });
}

function addRetry(rotation: Command): void {
  rotation
    .command("retry")
    .description("have a rotation that waits, failed or was cancelled go on now")
    .argument("<id>", "name or ARN")
    .action(async (secretId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "RetryRotationResponse",
        message: await client.retryRotation({ secretId }),
      }));
    });
}

/** What a person has to know who ends a rotation on its way. */
const afterCancel = `
The target may have the new password already, and then refuses the current one:
"holdfast rotation retry ID" turns rotation on again and ends what was begun.`;

const afterAbandon = `
The target may have the new password already, and then refuses the current one: retry
unless you know better. The version keeps its value, "holdfast secret versions ID --all"
shows it, and the next rotation by a function of holdfast's own logs in with it.`;

/** It is found with the secret as well as with its rotation. */
export function addCancelRotation(parent: Command, name: string): void {
  parent
    .command(name)
    .description("turn rotation off, and give up one that is under way")
    .addHelpText("after", afterCancel)
    .argument("<id>", "name or ARN")
    .action(async (secretId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "CancelRotateSecretResponse",
        message: await client.cancelRotateSecret({ secretId }),
      }));
    });
}

function addAbandon(rotation: Command): void {
  rotation
    .command("abandon")
    .description("give up a rotation that waits, failed or was cancelled; the schedule stays")
    .addHelpText("after", afterAbandon)
    .argument("<id>", "name or ARN")
    .action(async (secretId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "AbandonRotationResponse",
        message: await client.abandonRotation({ secretId }),
      }));
    });
}
