// `holdfast rotation`: the state of rotations, recovery of failed ones, and rotation functions.
import { Option, type Command } from "commander";
import { functionNameIn } from "../../base/arn.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import { engineNames } from "../../features/environments/shared/engines.ts";
import type { DescribeRotationResponse, RotationMoment } from "../../generated/public-contract.ts";
import { collect, command, group, secretArgument, wholeNumber } from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { isCallError, UsageError } from "../core/errors.ts";
import { environmentOption, forceOption, planOptions, readText, yesOption } from "../core/input.ts";
import { isStructured, printWarning, reply } from "../core/output.ts";
import { warnIfPartial } from "../core/partial-list.ts";
import { days } from "../core/time.ts";
import type { EnvironmentOptions } from "../environment/session.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { checkDeadline, retry } from "./rotate.ts";
import type { RotationFinding } from "../../generated/public-contract.ts";
import { advisoryWarning, isOpenObjection } from "../../features/rotation/shared/objections.ts";

interface ListOptions {
  readonly failed?: true;
  readonly overdue?: true;
  readonly limit?: number;
  readonly nextToken?: string;
}
interface SetupOptions extends EnvironmentOptions {
  readonly every?: number;
  readonly tls: boolean;
  readonly trust?: string;
}
type RegisterOptions = Partial<Record<"url" | "grpc" | "builtin" | "trust", string>>;

const risk = "The target may already have the new password and reject the current one.";

export const commands = [
  command(
    "rotation setup",
    "rotate the database password that a variable holds, after a plan",
    "DATABASE_URL",
    "DB_PASSWORD -e prod --superuser admin/postgres --every 7d",
  )
    .argument("<variable>", "it holds a database's URL or password")
    .option("--every <days>", "the interval; 30 days by default", days)
    .option(
      "--superuser <secret>",
      "JSON with the engine, host, port, username and password of a user who creates users; two users then alternate",
    )
    .addOption(
      new Option("--engine <engine>", "the database, if no variable says so").choices(engineNames),
    )
    .option("--trust <file>", "the CA certificates for the database, in PEM")
    .option("--no-tls", "the database has no TLS")
    .option("--same-server <variable>", "a login through a pooler or replica; repeatable", collect)
    .option("--accept <name>", "accept the objection of this name permanently; repeatable", collect)
    .addOptions([environmentOption, ...planOptions])
    .details(
      "It stores the login as one secret, and turns the variables that hold its user or password into\nreferences. It checks the rotation first, and does not rotate now.",
    )
    .run(async (name: string, { every, tls, trust, ...options }: SetupOptions, self: Command) => {
      const choices = {
        days: every,
        withoutTls: !tls,
        trust: trust && (await certificatesIn(trust)),
      };
      const { setUpRotation } = await import("../environment/rotation-setup.ts");
      return setUpRotation(name, { ...options, ...choices }, self);
    }),

  command("rotation list", "list the region's rotations, the next due first", "--failed")
    .option("--failed", "only failed rotations")
    .option("--overdue", "only rotations past their deadline, the longest overdue first")
    .option("--limit <count>", "print one page of 1 to 100; all by default", wholeNumber)
    .option("--next-token <token>", "continue from a NextToken")
    .call(async (client, options: ListOptions, self: Command) => {
      const { failed, overdue, limit, nextToken } = options;
      const page = (token = nextToken) =>
        client.listRotations({ failed, overdue, maxResults: limit, nextToken: token });
      const message = await (limit === undefined ? allPages("rotations", page) : page());
      const isFailure = await warnIfPartial(client, "", self);
      const fields = ["Name", "Enabled", "State", "Step", "DueDate", "NextRotationDate", "Problem"];
      return reply("ListRotationsResponse", message, {
        columns: ["Rotations", ...fields],
        isFailure,
      });
    }),

  command("rotation show", "show a secret's rotation settings and recent attempts", "prod/db")
    .argument(...secretArgument)
    .call(async (client, secretId: string, _options: object, self: Command) => {
      const message = await client.describeRotation({ secretId });
      if (message.rotationLambdaArn !== undefined) await warnOfObjections(client, secretId, self);
      return reply("DescribeRotationResponse", message, rotationText(message));
    }),

  command(
    "rotation preview",
    "show the next windows of a schedule without saving it",
    "prod/db --schedule 'cron(0 2 ? * SUN *)'",
  )
    .argument(...secretArgument)
    .option("--schedule <expression>", "a UTC schedule; the secret's own by default")
    .option("--duration <hours>", "with --schedule: the length of the window, such as 3h")
    .call(async (client, secretId: string, options: { schedule?: string; duration?: string }) => {
      const { schedule: scheduleExpression, ...window } = options;
      if (scheduleExpression === undefined && window.duration !== undefined) {
        throw new UsageError("--duration needs --schedule");
      }
      const rotationRules =
        scheduleExpression === undefined ? undefined : { scheduleExpression, ...window };
      const message = await client.previewRotation({ secretId, rotationRules });
      return reply("PreviewRotationResponse", message, {
        columns: ["Windows", "StartDate", "EndDate"],
      });
    }),

  command("rotation check", "test a rotation's prerequisites without changing anything", "prod/db")
    .argument(...secretArgument)
    .option("--function <function>", "the function to test; the secret's own by default")
    .details("Exits with 1 if a step fails or could not be tried, or if there is an objection.")
    .call(async (client, secretId: string, options: { function?: string }, self: Command) => {
      const message = await client.checkRotation({
        secretId,
        rotationLambdaArn: options.function,
      });
      if (!isStructured(self)) adviseOnObjections(message.findings);
      return reply("CheckRotationResponse", message, {
        columns: ["Findings", "Verdict", "Sentence"],
        isFailure: message.findings.some(({ verdict }) => verdict !== "works"),
      });
    }, checkDeadline),

  command("rotation retry", "resume a waiting, failed or cancelled rotation now", "prod/db")
    .argument(...secretArgument)
    .addOptions([yesOption, forceOption])
    .call(
      (client, secretId: string, _options: object, self: Command) => retry(client, secretId, self),
      checkDeadline,
    ),

  command("rotation cancel", "turn rotation off and cancel a rotation in progress", "prod/db")
    .details(
      `${risk}\n${quotedCommand("rotation retry", "SECRET")} turns rotation on again and completes it.`,
    )
    .argument(...secretArgument)
    .call(async (client, secretId: string) =>
      reply("CancelRotateSecretResponse", await client.cancelRotateSecret({ secretId })),
    ),

  command("rotation abandon", "abandon an unfinished rotation and keep the schedule", "prod/db")
    .details(
      `${risk}
Prefer ${quotedCommand("rotation retry")}. The abandoned version keeps its value (see
${quotedCommand("secret versions", "SECRET", { all: true })}), and a built-in function tries it at the next rotation.`,
    )
    .argument(...secretArgument)
    .call(async (client, secretId: string) =>
      reply("AbandonRotationResponse", await client.abandonRotation({ secretId })),
    ),

  group("rotation function", "manage rotation functions"),

  command(
    "rotation function create",
    "register a rotation function and print its ARN",
    "rotate-db --url https://rotate.example.com/",
  )
    .argument("<name>", "1 to 64 letters, digits, hyphens and underscores")
    .option("--url <url>", "the endpoint of a function that takes AWS Lambda rotation events")
    .option("--grpc <host:port>", "the address of a RotationFunction gRPC service")
    .option("--builtin <text>", "a built-in function to register under this name")
    .option("--trust <file>", "the CA certificates for the endpoint, in PEM")
    .call(async (client, name: string, { trust, ...target }: RegisterOptions) => {
      const authorities = trust === undefined ? undefined : await certificatesIn(trust);
      const message = await client.registerRotationFunction({ name, ...target, authorities });
      return reply("RegisterRotationFunctionResponse", message);
    }),

  command("rotation function list", "list the rotation functions", "").call(async (client) =>
    reply("ListRotationFunctionsResponse", await client.listRotationFunctions(), {
      columns: ["Functions", "Name", "ARN", "Url", "Grpc", "Builtin"],
    }),
  ),

  command(
    "rotation function delete",
    "unregister a function; its secrets stop rotating",
    "rotate-db",
  )
    .argument("<function>", "the function's name or ARN")
    .call(async (client, id: string) => {
      const name = functionNameIn(id);
      return reply("RemoveRotationFunctionResponse", await client.removeRotationFunction({ name }));
    }),
];

async function certificatesIn(file: string): Promise<string> {
  const text = await readText(file, { what: "certificates", limitBytes: 65_536 });
  if (text.includes("-----BEGIN CERTIFICATE-----")) return text;
  throw new UsageError(`Cannot use "${file}": expected certificates in PEM`);
}

function rotationText(message: DescribeRotationResponse): string {
  const happened = message.timelines.flatMap(({ versionId, purpose, moments }) => [
    "",
    `${purpose === "test" ? "Test" : "Rotation"} to version ${oneLine(versionId ?? "")}`,
    ...moments.map(momentLine),
  ]);
  return `${[...summaryLines(message), ...happened].join("\n")}\n`;
}

function summaryLines({ rotation = {}, ...how }: DescribeRotationResponse): readonly string[] {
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

function daysOf(count: number | undefined): string | undefined {
  return count === undefined ? undefined : `every ${count} days`;
}

function timeOf(date: number | undefined): string | undefined {
  return date === undefined ? undefined : new Date(date).toISOString();
}

/** The settings are shown even to a caller who may not check the rotation. */
async function warnOfObjections(
  client: HoldfastClient,
  secretId: string,
  self: Command,
): Promise<void> {
  const checks = [{ action: "holdfast:CheckRotation", resource: secretId }];
  if ((await client.checkPermissions({ checks })).allowed[0] !== true) return;
  try {
    const { findings } = await client.checkRotation({ secretId, copiesOnly: true });
    const open = findings.filter(({ verdict }) => verdict !== "works");
    for (const { sentence } of open) printWarning(String(sentence), self);
  } catch (error) {
    if (!isCallError(error)) throw error;
    printWarning(`The objections to this rotation were not checked. ${error.message}`, self);
  }
}

function adviseOnObjections(findings: readonly RotationFinding[]): void {
  const objections = findings.filter(isOpenObjection).flatMap(({ objection }) => objection ?? []);
  if (objections.some(({ isAdvisory }) => isAdvisory)) {
    printErr(`Warning: ${advisoryWarning}\n`);
  }
  const names = new Set(
    objections.flatMap(({ acceptAs, isAdvisory }) => (isAdvisory ? [] : (acceptAs ?? []))),
  );
  const flags = Array.from(names, (name) => `--accept ${name}`).join(" ");
  if (flags !== "") {
    const advice = `To rotate anyway, repeat the set-up of the variable that uses this login: ${commandLine("rotation setup", "VARIABLE", { environment: "ENVIRONMENT" })} ${flags}`;
    printErr(`${oneLine(advice)}\n`);
  }
}
