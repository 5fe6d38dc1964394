// Compares two versions of a policy, and finds what both allow. It judges by the statements' text,
// and errs toward "differs" and toward allowing less.
import { matchesAction, matchesPattern } from "./policy-pattern.ts";

type Statement = Readonly<Record<string, unknown>>;

/** The fields that list alternatives. */
const lists = ["Action", "Resource", "Principal"] as const;
type List = (typeof lists)[number];

const currentVersion = "2012-10-17";

/** The text must be a valid policy. An absent one has no statements. */
function statementsOf(policy: string | undefined, effect: "Allow" | "Deny"): readonly Statement[] {
  const text = policy?.trim() ?? "{}";
  // An earlier version has no variables, so its text is escaped as the current one requires.
  const { Version } = JSON.parse(text) as { Version?: string };
  const escaped = (_key: string, each: unknown): unknown =>
    typeof each === "string" ? each.replaceAll("${", () => "${$}{") : each;
  const { Statement = [] } = JSON.parse(text, Version === currentVersion ? undefined : escaped) as {
    Statement?: Statement | Statement[];
  };
  const all: readonly Statement[] = Array.isArray(Statement) ? Statement : [Statement];
  return all.filter(({ Effect }) => Effect === effect);
}

function canonical(value: unknown): string {
  const sorted = (_key: string, each: unknown): unknown =>
    each instanceof Object && !Array.isArray(each)
      ? Object.fromEntries(Object.entries(each).sort())
      : each;
  return JSON.stringify(value ?? null, sorted);
}

/** A principal is written as its type, a space and its name. */
function itemsOf(statement: Statement, list: List): readonly string[] {
  const value = statement[list];
  if (!(value instanceof Object) || Array.isArray(value)) return [value ?? []].flat() as string[];
  return Object.entries(value).flatMap(([type, names]) =>
    [names].flat().map((name) => `${type} ${name}`),
  );
}

function fieldOf(items: readonly string[], list: List): unknown {
  if (items.length === 0) return undefined;
  if (list !== "Principal") return items;
  const byType: Record<string, string[]> = {};
  for (const [type = "", ...name] of items.map((item) => item.split(" "))) {
    (byType[type] ??= []).push(name.join(" "));
  }
  return items.includes("*") ? "*" : byType;
}

function includes(wider: string, narrower: string, list: List): boolean {
  if (wider === narrower) return true;
  // A `?` in the wider pattern would match a `*` in the narrower one, which covers longer strings
  // too. The value of a policy variable is unknown here. Neither can prove inclusion.
  if (/\?|\$\{/.test(wider)) return false;
  return (list === "Action" ? matchesAction : matchesPattern)(wider, narrower);
}

function itemsWithin(narrower: Statement, wider: Statement, list: List): readonly string[] {
  return itemsOf(narrower, list).filter((item) =>
    itemsOf(wider, list).some((each) => includes(each, item, list)),
  );
}

/** By operator and key. */
function conditionsOf({
  Condition = {},
}: Statement): readonly (readonly [string, string, unknown])[] {
  return Object.entries(Condition as Record<string, object>).flatMap(([operator, keys]) =>
    Object.entries(keys).map(
      ([key, values]: [string, unknown]) => [operator, key, values] as const,
    ),
  );
}

function hasSameExceptions(one: Statement, other: Statement): boolean {
  return lists.every((list) => canonical(one[`Not${list}`]) === canonical(other[`Not${list}`]));
}

function covers(wider: Statement, narrower: Statement): boolean {
  const conditions = new Set(conditionsOf(narrower).map(canonical));
  return (
    hasSameExceptions(wider, narrower) &&
    conditionsOf(wider).every((each) => conditions.has(canonical(each))) &&
    lists.every(
      (list) => itemsWithin(narrower, wider, list).length === itemsOf(narrower, list).length,
    )
  );
}

function areCovered(narrower: readonly Statement[], wider: readonly Statement[]): boolean {
  return narrower.every((each) => wider.some((other) => covers(other, each)));
}

/** Whether `one` allows nothing that `other` does not, and denies all that it denies. */
export function isWithin(one: string | undefined, other: string | undefined): boolean {
  return (
    areCovered(statementsOf(one, "Allow"), statementsOf(other, "Allow")) &&
    areCovered(statementsOf(other, "Deny"), statementsOf(one, "Deny"))
  );
}

function commonTo(one: Statement, other: Statement): Statement | undefined {
  const conditions: Record<string, Record<string, unknown>> = {};
  for (const [operator, key, values] of [one, other].flatMap(conditionsOf)) {
    const keys = (conditions[operator] ??= {});
    // One key cannot have two conditions, so only the values of both remain. That narrows unless
    // the operator is negated.
    const both = [values].flat().filter((each) => [keys[key] ?? values].flat().includes(each));
    const isSame = canonical(keys[key] ?? values) === canonical(values);
    if (!isSame && (both.length === 0 || operator.includes("Not"))) return undefined;
    keys[key] = isSame ? values : both;
  }
  const fields = lists.map((list) => {
    const items = new Set([...itemsWithin(one, other, list), ...itemsWithin(other, one, list)]);
    return [list, fieldOf([...items], list)] as const;
  });
  const isEmpty = fields.some(([list, field]) => field === undefined && list in one);
  if (isEmpty || !hasSameExceptions(one, other)) return undefined;
  const Condition = Object.keys(conditions).length > 0 ? conditions : undefined;
  return { ...one, Sid: undefined, ...Object.fromEntries(fields), Condition };
}

/** A policy that is within both; undefined if that has no statement. */
export function withinBoth(one: string | undefined, other: string | undefined): string | undefined {
  if (isWithin(one, other)) return one;
  if (isWithin(other, one)) return other;
  const allows = statementsOf(one, "Allow").flatMap((each) =>
    statementsOf(other, "Allow").map((another) => commonTo(each, another)),
  );
  const denies = [one, other].flatMap((each) => statementsOf(each, "Deny"));
  const all = [...allows.filter((each) => each !== undefined), ...denies].map((each) =>
    canonical({ ...each, Sid: undefined }),
  );
  if (all.length === 0) return undefined;
  return `{"Version":"${currentVersion}","Statement":[${[...new Set(all)].join()}]}`;
}
