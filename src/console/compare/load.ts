// Loads what a comparison shows: the names immediately, and the values on request.
import { pagesOf } from "../../contract/pages.ts";
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { isLeased, leasedReason } from "../../contract/skip-leased.ts";
import { codeOf, read } from "../ui/calls.ts";
import { allowedAmong, can } from "../ui/can.ts";
import { describeIfFound, readValue, type Value } from "../values/reveal.ts";
import { isUnder, type Column, type Listed, type Values } from "./grid.ts";

export const maxPrefixes = 5;
const maxSecrets = 200;
/** A browser has six connections to a host, and Watch takes one. */
const concurrency = 4;

async function columnOf(prefix: string, signal: AbortSignal): Promise<Column> {
  const filters = [{ key: "name", values: [`${prefix}/`] }];
  const own = (await can("DescribeSecret", prefix)) ? await describeIfFound(prefix) : undefined;
  const found: Listed[] = own === undefined || own.deletedDate !== undefined ? [] : [own];
  for await (const page of pagesOf((nextToken) =>
    read("ListSecrets", { filters, sortBy: "name", nextToken }, signal),
  )) {
    found.push(...page.secretList);
    // Part of a list would show secrets as missing that are not.
    if (found.length > maxSecrets) {
      throw new Error(
        `${prefix} has over ${maxSecrets} secrets. Compare its folders, or use "holdfast diff".`,
      );
    }
  }
  const named = found.map((secret) => [secret.name ?? "", secret] as const);
  const { isPartial } = await read("ListFolder", { prefix: `${prefix}/`, maxResults: 0 }, signal);
  return { prefix, isPartial, secrets: new Map(named.filter(([name]) => isUnder(prefix, name))) };
}

export function useColumns(prefixes: readonly string[]): UseQueryResult<Column[]> {
  return useQuery({
    // The operation's name makes Watch refresh it.
    queryKey: ["ListSecrets", "compare", prefixes],
    queryFn: ({ signal }) => Promise.all(prefixes.map((prefix) => columnOf(prefix, signal))),
  });
}

export function namesIn(columns: readonly Column[]): string[] {
  return [...new Set(columns.flatMap(({ secrets }) => [...secrets.keys()]))];
}

export function leasedIn(columns: readonly Column[]): string[] {
  return namesIn(columns).filter((name) =>
    columns.some(({ secrets }) => isLeased(secrets.get(name))),
  );
}

export async function readValues(columns: readonly Column[]): Promise<Values> {
  const skipped = new Error(`Skipped: ${leasedReason}.`);
  const values = new Map<string, Value | Error>(leasedIn(columns).map((name) => [name, skipped]));
  const names = namesIn(columns).filter((name) => !values.has(name));
  const readable = await allowedAmong("GetSecretValue", names);
  const work = async (): Promise<void> => {
    for (let name = names.pop(); name !== undefined; name = names.pop()) {
      values.set(
        name,
        readable.has(name)
          ? await readValue(name).catch(failureOf)
          : new Error("You may not read this value."),
      );
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  return values;
}

/** A secret without a value counts as empty. */
function failureOf(error: unknown): Value | Error {
  return codeOf(error) === "label_not_found" ? {} : (error as Error);
}
