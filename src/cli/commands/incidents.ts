// The questions of an incident: `access who-can`, `offboard` and `suggest`, and `secret readers`.
import { Option, type Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import type { Inquiry, Report } from "../../features/incidents/shared/inquiry.ts";
import {
  describeMissingGrant,
  findMissingGrant,
} from "../../features/incidents/shared/missing-grant.ts";
import type { OffboardOptions } from "../../features/incidents/shared/offboarding.ts";
import { collect, command, secretArgument } from "../core/command.ts";
import { exitCodes, UsageError } from "../core/errors.ts";
import {
  holdNotices,
  printWarning,
  reply,
  showProgress,
  type Output,
  formatOf,
} from "../core/output.ts";
import { pastTime, timeExamples } from "../core/time.ts";
import { callOffline } from "../local/subprocess.ts";
import {
  acceptedBy,
  checklistOptions,
  type ChecklistFlags,
  withChecklist,
  callsOf,
} from "./checklist.ts";
import { findUnchecked } from "../../features/incidents/shared/checklist.ts";

const questions = () => import("../../features/incidents/shared/questions.ts");
const localOnly = new Option("--local-only", "leave out the linked regions");
const archive = new Option(
  "--archive <dir|s3-url>",
  "also read this audit archive or saved audit directory; repeatable",
).argParser(collect);
/** A relayed call tries each node of a region that is down. */
const connection = { otherRegions: [], deadlineMs: 30_000 };

function sinceOption(fallback: string): Option {
  const description = `the start of the period, ${timeExamples} (default: ${fallback})`;
  return new Option("--since <time>", description).argParser(pastTime);
}

interface Options extends OffboardOptions, ChecklistFlags {
  readonly action?: string;
  readonly archive?: readonly string[];
  readonly csv?: true;
  readonly failIfStale?: true;
}

export const incidentCommands = [
  command(
    "access who-can",
    "list who may read a secret or decrypt with a key, and why",
    "prod/db",
    "prod/db --action PutSecretValue",
    "shop/prod/ --csv",
    "alias/sops",
  )
    .argument("<secret>", "a secret's name or ARN, an environment, or a key's alias or ARN")
    .option("--action <action>", "another action than GetSecretValue")
    .option("--csv", "print CSV")
    .addOption(localOnly)
    .call(whoCan, connection),

  command(
    "access offboard",
    "end a person's access, and print a checklist of what they know",
    "user/alice --dry-run",
    "alice@example.com --rotate",
  )
    .argument("<person>", "an address, user/NAME, or PROVIDER:person/SUBJECT")
    .option("--dry-run", "change nothing; also accepts role/NAME")
    .option("--rotate", "start the rotation of each listed secret that has one")
    .addOptions(checklistOptions)
    .option(
      "--include-plain",
      "treat values tagged holdfast:plain (non-secret settings) as credentials too",
    )
    .addOptions([sinceOption("all records"), archive, localOnly])
    .details(
      "The exit code is 0 once the checklist is clear, 4 if their access has ended but a row is open,\nand 1 if they still have access or the list is incomplete.",
    )
    .call(offboard, connection),

  command("access reinstate", "let an offboarded person authenticate again", "user/alice")
    .argument("<person...>", "each name whose sign-in was revoked")
    .call(async (client, names: readonly string[]) => {
      for (const who of names) await client.reinstate({ who });
      return reply("ReinstateResponse", {});
    }),

  command(
    "access suggest",
    "print a policy of the permissions that were used",
    "role/ci --since 30d",
  )
    .argument("<person>", "an address, user/NAME or role/NAME")
    .addOptions([sinceOption("90d"), archive, localOnly])
    .call(
      inquire(async (inquiry, who, { since = pastTime("90d") }) =>
        (await questions()).suggest(inquiry, who, since),
      ),
      connection,
    ),
];

export const readersCommand = command(
  "secret readers",
  "list who has read a secret",
  "prod/db --since 7d",
)
  .argument(...secretArgument)
  .option(
    "--fail-if-stale",
    "exit with 1 if a reader lacks the current value, or that of a reference",
  )
  .addOptions([sinceOption("30d"), archive, localOnly])
  .call(
    inquire(async (inquiry, id, { since = pastTime("30d") }) =>
      (await questions()).readers(inquiry, id, since),
    ),
    connection,
  );

type Question = (inquiry: Inquiry, name: string, options: Options) => Promise<Report>;

async function whoCan(
  client: HoldfastClient,
  ...[id, options, self]: [string, Options, Command]
): Promise<Output> {
  const { csv, action } = options;
  if (csv === true && formatOf(self) !== "table") {
    throw new UsageError("--csv and --output both choose the format: give only one");
  }
  const { whoCan: build } = await questions();
  const question = (inquiry: Inquiry) => build(inquiry, id, action);
  if (csv !== true) return inquire(question)(client, id, options, self);
  const report = await withInquiry(client, options, self, question);
  // The file holds only rows, so whatever it lacks goes to standard error.
  const gaps = report.verdict.gaps.concat(holdNotices.get(self) ?? []);
  for (const gap of gaps) printWarning(`Incomplete. ${gap}`, self);
  for (const note of report.notes) printWarning(note, self);
  return { text: report.tables.map((table) => table.csv?.()).join(""), isFailure: gaps.length > 0 };
}

async function offboard(
  client: HoldfastClient,
  ...[who, options, self]: [string, Options, Command]
): Promise<Output> {
  // Advice must never keep a leaver's access from being revoked.
  const missing = await findMissingGrant(client).catch(() => undefined);
  const advice = missing && describeMissingGrant(missing);
  if (advice !== undefined) printWarning(advice, self);
  const { offboard: question } = await import("../../features/incidents/shared/offboarding.ts");
  const output = await inquire(question)(client, who, options, self);
  const { lastLines } = output;
  if (advice === undefined || lastLines === undefined) return output;
  // A long list scrolls the warning away.
  const repeated = (gaps: readonly string[]) => (gaps.length > 0 ? [advice] : []);
  return { ...output, lastLines: (gaps) => [...repeated(gaps), ...lastLines(gaps)] };
}

async function withInquiry(
  client: HoldfastClient,
  options: Options,
  self: Command,
  question: (inquiry: Inquiry) => Promise<Report>,
): Promise<Report> {
  const inquiries = await import("../../features/incidents/shared/inquiry.ts");
  let counted = "audit records";
  using progress = showProgress(() => `Reading ${counted}`);
  const { archive: paths } = options;
  const inquiry = new inquiries.Inquiry({
    localOnly: self.getOptionValue("localOnly") === true,
    readArchive:
      paths && ((query) => callOffline(self, { kind: "summarize_archive", paths, ...query })),
    onProgress: (count, what) => {
      counted = what;
      progress.update(count);
    },
    call: callsOf(client),
  });
  return await question(inquiry);
}

function inquire(question: Question) {
  return async (
    client: HoldfastClient,
    ...[name, options, self]: [string, Options, Command]
  ): Promise<Output> => {
    const report = await withInquiry(client, options, self, async (inquiry) =>
      question(inquiry, name, { ...options, accept: await acceptedBy(options) }),
    );
    const { checklist, tables, verdict } = report;
    const output = outputOf(report, formatOf(self) === "text" ? textTitles : {});
    if (checklist === undefined) {
      const isStale = tables.some(({ rows }) => rows.some((row) => row["Stale"]));
      return { ...output, isInformative: true, isFailure: options.failIfStale === true && isStale };
    }
    const hasEnded = !checklist.hasAccess && verdict.gaps.length === 0 && !holdNotices.has(self);
    const exitCode = hasEnded ? exitCodes.openChecklist : exitCodes.failure;
    return { ...withChecklist(output, checklist), exitCode };
  };
}

/** The checklist replaces these tables for people, but scripts split their lines in this format. */
const textTitles = { Credentials: "Credentials to change", Accepted: "Accepted" };

function outputOf(
  { tables, policy, regions, period, notes, verdict, checklist }: Report,
  titles: Readonly<Record<string, string>>,
): Output {
  const problems = verdict.gaps;
  const isComplete = findUnchecked(checklist, problems).length === 0;
  const lists = Object.fromEntries(tables.map(({ name, rows }) => [name, rows]));
  const scope = { Regions: regions, Period: period, Notes: notes, Problems: problems };
  const drawn = tables.flatMap(({ name, title = titles[name], rows, rows: [first] }): Output[] => {
    if (title === undefined) return [];
    return first === undefined
      ? [{ text: `${title}: ${isComplete ? "none" : "not fully checked"}` }]
      : [{ text: title }, { json: { rows }, columns: ["rows", ...Object.keys(first)] }];
  });
  const times = period ? ` from ${period.From} to ${period.Until}` : "";
  return {
    json: { Policy: policy, ...lists, ...scope },
    verdict,
    sections: [
      ...(policy === undefined ? [] : [{ text: JSON.stringify(policy, undefined, 2) }]),
      ...drawn,
      {
        text: [
          `${isComplete ? "Covers" : "Partly covers"} ${regions.join(", ")}${times}.`,
          ...notes,
        ].join("\n"),
      },
    ],
  };
}
