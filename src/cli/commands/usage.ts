// `holdfast usage`: stored secrets and calls per month, and the secrets that are no longer read.
import { InvalidArgumentError, Option, type Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import {
  unusedCsv,
  usageCsv,
  usageGroupings,
  type UsageGrouping,
} from "../../features/usage/shared/usage-csv.ts";
import { command } from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { UsageError } from "../core/errors.ts";
import { formatOf, isStructured, printWarning, reply, type Output } from "../core/output.ts";
import { daysAgo, inUtc, time, timeExamples } from "../core/time.ts";

interface UsageOptions {
  readonly by?: UsageGrouping;
  readonly month?: string;
  readonly unused?: number;
  readonly csv?: true;
}

export const commands = [
  command(
    "usage",
    "show stored secrets and calls per month, and unused secrets",
    "",
    "--by tag --month 2026-01 --csv",
    "--unused",
  )
    .addOption(
      new Option("--by <grouping>", "a row for each (default: month)").choices(usageGroupings),
    )
    .option(
      "--month <month>",
      "a month in UTC, such as 2026-01, or a time in it; default: now",
      month,
    )
    .addOption(
      new Option("--unused [days]", "list the secrets not read for this many days, or since a time")
        .preset("90")
        .argParser(daysAgo)
        .conflicts(["by", "month"]),
    )
    .option("--csv", "print CSV")
    .call((client, options: UsageOptions, self: Command) => {
      if (options.csv === true && formatOf(self) !== "table") {
        throw new UsageError("--csv and --output both choose the format: give only one");
      }
      return options.unused === undefined ? usage(client, options, self) : unused(client, options);
    }),
];

function month(text: string): string {
  if (/^\d{4}-(0[1-9]|1[0-2])$/.test(text)) return text;
  try {
    return new Date(time(inUtc(text))).toISOString().slice(0, 7);
  } catch {
    throw new InvalidArgumentError(`Expected a month such as 2026-01, or a time ${timeExamples}.`);
  }
}

async function usage(
  client: HoldfastClient,
  { by = "month", month, csv }: UsageOptions,
  self: Command,
): Promise<Output> {
  const response = await client.getUsage({ month });
  for (const { message } of response.missingNodes) {
    printWarning(`A node's latest calls may be missing. ${message}`, self);
  }
  const isFailure = by === "tag" && response.tagsWithheld === true;
  if (isFailure) printWarning("Usage by tag requires secretsmanager:ListSecrets", self);
  const months = response.months.filter((each) => month === undefined || each.month === month);
  if (csv === true) return { text: usageCsv({ ...response, months }, by), isFailure };
  const { json = {} } = reply("GetUsageResponse", { ...response, months });
  const [list, name] = lists[by];
  const head = by === "month" ? {} : { Month: response.month };
  const view = isStructured(self) ? json : head;
  return {
    json: { ...view, [list]: json[list] ?? [] },
    columns: [list, name, "Secrets", "Calls"],
    isFailure,
  };
}

const lists = {
  month: ["Months", "Month"],
  principal: ["Principals", "Name"],
  tag: ["Tags", "Name"],
} as const;

async function unused(
  client: HoldfastClient,
  { unused: days, csv }: UsageOptions,
): Promise<Output> {
  const { secretList } = await allPages("secretList", (nextToken) =>
    client.listUnusedSecrets({ days, maxResults: 1_000, nextToken }),
  );
  if (csv === true) return { text: unusedCsv(secretList) };
  const columns = ["SecretList", "Name", "LastAccessedDate", "CreatedDate"] as const;
  return reply(
    "ListUnusedSecretsResponse",
    { secretList },
    { columns, ...(secretList.length === 0 && { text: "You see no unused secret.", rows: [] }) },
  );
}
