// Reads and changes the top-level keys of a JSON object as text. Parsing and printing it again
// would round large numbers, move keys that look like integers, and rewrite escapes and spacing.
import { jsonTokens, type Token } from "./json-tokens.ts";

/** Offsets in the object's text. */
interface Member {
  readonly key: string;
  readonly start: number;
  readonly keyEnd: number;
  readonly valueStart: number;
  readonly end: number;
}

/** Each key's value as it is written; the last of a repeated key. Undefined unless an object. */
export function jsonFields(text: string): ReadonlyMap<string, string> | undefined {
  if (!text.trimStart().startsWith("{") || !isJson(text)) return undefined;
  return new Map(membersOf(text).map((each) => [each.key, text.slice(each.valueStart, each.end)]));
}

/** Each item of valid JSON as it is written. Undefined unless it is a list. */
export function jsonItems(json: string): readonly string[] | undefined {
  if (!json.trimStart().startsWith("[")) return undefined;
  return Array.from(partsOf(json), ({ first, end }) => json.slice(first[0]?.start, end));
}

/** Each key of valid JSON that its object already has. `depth` is 1 in the outermost object. */
export function* repeatedKeys(
  json: string,
): Generator<{ key: string; offset: number; depth: number }> {
  const open: (Set<string> | undefined)[] = [];
  let before = { start: 0, end: 0 };
  for (const token of jsonTokens(json)) {
    if (depthChange(token.mark) > 0) open.push(token.mark === "{" ? new Set() : undefined);
    if (depthChange(token.mark) < 0) open.pop();
    const keys = token.mark === ":" ? open.at(-1) : undefined;
    if (keys !== undefined) {
      const key = plainValue(json.slice(before.start, before.end));
      if (keys.size === keys.add(key).size) yield { key, offset: before.start, depth: open.length };
    }
    before = token;
  }
}

export function isJson(text: string): boolean {
  return jsonIfAny(text) !== undefined;
}

/** Undefined unless the string is JSON. */
export function jsonIfAny(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** A string's content, and any other value as it is written. */
export function plainValue(json: string): string {
  return json.startsWith('"') ? (JSON.parse(json) as string) : json;
}

/** The object with `key` set to the JSON text `value`, or removed. A new key goes last. */
export function withField(object: string, key: string, value: string | undefined): string {
  const members = membersOf(object);
  const own = members.filter((member) => member.key === key);
  if (value === undefined) {
    return own.reduce((text) => withoutFirst(text, key), object);
  }
  if (own.length === 0) return withAppended(object, members.at(-1), JSON.stringify(key), value);
  return own.reduceRight(
    (text, { valueStart, end }) => text.slice(0, valueStart) + value + text.slice(end),
    object,
  );
}

/** The object with other strings as the values of these keys. A key that it lacks is not added. */
export function withStrings(object: string, strings: ReadonlyMap<string, string>): string {
  return membersOf(object).reduceRight((text, { key, valueStart, end }) => {
    const value = strings.get(key);
    if (value === undefined) return text;
    return text.slice(0, valueStart) + JSON.stringify(value) + text.slice(end);
  }, object);
}

/** Spaced like the member before it. */
function withAppended(text: string, last: Member | undefined, key: string, value: string): string {
  if (last === undefined) return text.replace(/\{\s*\}/, () => `{${key}:${value}}`);
  const colon = text.slice(last.keyEnd, last.valueStart);
  const indent = text.slice(text.slice(0, last.start).trimEnd().length, last.start);
  const space = indent === "" && colon === ": " ? " " : indent;
  return `${text.slice(0, last.end)},${space}${key}${colon}${value}${text.slice(last.end)}`;
}

function withoutFirst(text: string, key: string): string {
  const members = membersOf(text);
  const at = members.findIndex((member) => member.key === key);
  const [before, member, after] = [members[at - 1], members[at], members[at + 1]];
  if (member === undefined) return text;
  if (after !== undefined) return text.slice(0, member.start) + text.slice(after.start);
  return text.slice(0, before?.end ?? member.start) + text.slice(member.end);
}

function membersOf(object: string): Member[] {
  return Array.from(partsOf(object), ({ first: [key, , value], end }) => {
    const [start, keyEnd] = [key?.start ?? 0, key?.end ?? 0];
    return {
      key: plainValue(object.slice(start, keyEnd)),
      start,
      keyEnd,
      valueStart: value?.start ?? 0,
      end,
    };
  });
}

/**
 * What lies between the commas of the outermost object or list: its first three tokens, and its
 * end.
 */
function* partsOf(json: string): Generator<{ first: readonly Token[]; end: number }> {
  let [first, end, depth] = [[] as Token[], 0, 0];
  for (const token of jsonTokens(json)) {
    if (depth === 1 && ",}]".includes(token.mark)) {
      if (first.length > 0) yield { first, end };
      first = [];
    } else if (depth > 0 && first.length < 3) first.push(token);
    ({ end } = token);
    depth += depthChange(token.mark);
  }
}

function depthChange(word: string): number {
  return Number(word === "{" || word === "[") - Number(word === "}" || word === "]");
}

/** Valid JSON without the white space between its tokens. */
export function compactJson(json: string): string {
  const runs: string[] = [];
  let [from, to] = [0, 0];
  for (const { start, end } of jsonTokens(json)) {
    if (start > to) {
      runs.push(json.slice(from, to));
      from = start;
    }
    to = end;
  }
  return runs.join("") + json.slice(from, to);
}

/** An object with a line for each top-level key. */
export function indentedJson(object: string): string {
  const lines = membersOf(object).map(
    ({ start, keyEnd, valueStart, end }) =>
      `\n  ${object.slice(start, keyEnd)}: ${object.slice(valueStart, end)}`,
  );
  return `{${lines.join(",")}\n}`;
}

/** From keys and the JSON text of their values. */
export function jsonObject(fields: Iterable<readonly [string, string]>): string {
  return `{${Array.from(fields, ([key, json]) => `${JSON.stringify(key)}:${json}`).join(",")}}`;
}

/** Equal for JSON texts that differ only in spacing, or in how a string is escaped. */
export function canonicalJson(json: string | undefined): string | undefined {
  return json?.startsWith('"') === true
    ? JSON.stringify(plainValue(json))
    : json && compactJson(json);
}
