// `holdfast diff` for two locations: what differs between their secrets.
import type { Command } from "commander";
import { canonicalJson, compactJson, jsonFields, plainValue } from "../../base/json-object.ts";
import { type Output, formatOf } from "../core/output.ts";
import { openBoth } from "./locations.ts";
import { forEachSecret, readProblem, type ListedSecret } from "./read-secrets.ts";
import { isSameValue, type Value } from "../../contract/secret-value.ts";
import { warnOfEmpty } from "../guesses/names.ts";
import { isMarkedAsDefinition } from "../../contract/environment-definition.ts";
import { oneLine } from "../../base/terminal.ts";
import { isCallError } from "../core/errors.ts";
import { type Pair, pairsOf, live, withoutLeased, valueOf, nothingAt } from "./pairs.ts";

export interface DiffOptions {
  readonly showValues?: true;
  readonly exitCode?: true;
}

export interface Difference {
  readonly Key?: string;
  readonly Difference: string;
  readonly Left?: string | undefined;
  readonly Right?: string | undefined;
  readonly Error?: string;
}

export async function diff(
  texts: readonly [string, string],
  { showValues, exitCode }: DiffOptions,
  self: Command,
): Promise<Output> {
  const both = await openBoth(texts, self);
  using left = both[0];
  using right = both[1];
  const { pairs: all, partial } = await pairsOf(left, right, self);
  const isPartial = partial.length > 0;
  const pairs = all.filter((pair) => live(pair.left) ?? live(pair.right));
  if (pairs.length === 0) throw nothingAt(texts.join(" or "));
  const unmatched = [left, right].find(
    (side) => side.isPrefix && pairs.every((pair) => !live(side === left ? pair.left : pair.right)),
  );
  if (unmatched && !partial.includes(unmatched)) {
    await warnOfEmpty(unmatched.client, unmatched.name, self);
  }
  const compare = async (one?: ListedSecret, other?: ListedSecret): Promise<Difference[]> => {
    const side = sideOf(one, other);
    if (side !== "changed" && showValues !== true) return [{ Difference: side }];
    const values = await Promise.all([valueOf(left, one), valueOf(right, other)]);
    return side === "changed" ? differences(...values) : [wholeValues(side, ...values)];
  };
  // Each folder has its own definition, which `copy` does not replace either.
  const compared =
    left.isPrefix && left.name !== right.name ? pairs.filter(hasOrdinarySecret) : pairs;
  const reasons = new Set<string>();
  const found = await forEachSecret(withoutLeased(compared, self), async (pair) => {
    const Name = left.isPrefix ? pair.suffix : left.name;
    const rows = await compare(live(pair.left), live(pair.right)).catch(
      (error: unknown): Difference[] => {
        reasons.add(explainUnreadable(Name, error));
        return [{ Difference: "unreadable", Error: readProblem(error) }];
      },
    );
    return rows.map(({ Left, Right, ...row }) => ({
      Name,
      ...row,
      ...(showValues && { Left, Right }),
    }));
  });
  const rows = found.flat();
  const json = { Differences: rows };
  const values = showValues ? ["Left", "Right"] : [];
  const columns = ["Differences", "Name", "Key", "Difference", ...values] as const;
  const hasErrors = reasons.size > 0;
  return {
    json,
    columns: hasErrors ? [...columns, "Error"] : columns,
    // A script gets the error in each row. A person reads each reason once, below the table.
    ...(hasErrors &&
      formatOf(self) === "table" && {
        sections: [{ json, columns }, { text: [...reasons].sort().join("\n") }],
      }),
    ...(rows.length === 0 && {
      text: isPartial ? "No differences in what you may see." : "No differences.",
    }),
    isFailure:
      hasErrors || isPartial || unmatched !== undefined || (exitCode === true && rows.length > 0),
  };
}

function hasOrdinarySecret({ left, right }: Pair): boolean {
  return [left, right].some((each) => each !== undefined && !isMarkedAsDefinition(each));
}

function explainUnreadable(name: string, error: unknown): string {
  return isCallError(error) && error.code === "access_denied"
    ? "You may not read the values that are marked unreadable."
    : oneLine(`${name}: ${readProblem(error)}`);
}

function sideOf(left: unknown, right: unknown): string {
  if (left === undefined) return "only right";
  return right === undefined ? "only left" : "changed";
}

/** A row for each top-level key that differs if both values are JSON objects; otherwise one row. */
export function differences(left: Value, right: Value): Difference[] {
  if (isSameValue(left, right)) return [];
  const [lefts, rights] = [left, right].map(({ secretString = "" }) => jsonFields(secretString));
  if (lefts === undefined || rights === undefined) return [wholeValues("changed", left, right)];
  const rows = [...new Set([...lefts.keys(), ...rights.keys()])].sort().flatMap((Key) => {
    const [one, other] = [lefts.get(Key), rights.get(Key)];
    if (canonicalJson(one) === canonicalJson(other)) return [];
    // 5432 and "5432" must not look alike.
    const show =
      one?.startsWith('"') === false || other?.startsWith('"') === false ? compactJson : plainValue;
    return [
      { Key, Difference: sideOf(one, other), Left: one && show(one), Right: other && show(other) },
    ];
  });
  return rows.length === 0 ? [wholeValues("formatting", left, right)] : rows;
}

function wholeValues(Difference: string, left: Value, right: Value): Difference {
  const [Left, Right] = [left, right].map(
    ({ secretString, secretBinary }) =>
      secretString ?? (secretBinary && Buffer.from(secretBinary).toString("base64")),
  );
  return { Difference, Left, Right };
}
