// Reads and changes the top-level keys of a JSON object as text. Parsing and printing it again
// would round large numbers, move keys that look like integers, and rewrite escapes and spacing.

/** A string, a number or literal, or a punctuation mark. Only for text that is valid JSON. */
const lexeme = /"[^"\\]*(?:\\.[^"\\]*)*"|[^\s"{}[\],:]+|\S/g;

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
  if (!isJson(text) || !text.trimStart().startsWith("{")) return undefined;
  return new Map(membersOf(text).map((each) => [each.key, text.slice(each.valueStart, each.end)]));
}

/** The first key that valid JSON, if it is an object, has twice. */
export function repeatedKey(json: string): string | undefined {
  const seen = new Set<string>();
  if (!json.trimStart().startsWith("{")) return undefined;
  return membersOf(json).find(({ key }) => seen.size === seen.add(key).size)?.key;
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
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
  const members: Member[] = [];
  let own: RegExpExecArray[] = [];
  let depth = 0;
  for (const match of object.matchAll(lexeme)) {
    const [word] = match;
    if (depth === 1 && ",}".includes(word)) {
      members.push(...memberOf(own));
      own = [];
    } else if (depth > 0) own.push(match);
    depth += depthChange(word);
  }
  return members;
}

function memberOf(lexemes: readonly RegExpExecArray[]): Member[] {
  const [key, , value] = lexemes;
  const last = lexemes.at(-1);
  if (key === undefined || value === undefined || last === undefined) return [];
  const [keyEnd, end] = [key.index + key[0].length, last.index + last[0].length];
  return [{ key: plainValue(key[0]), start: key.index, keyEnd, valueStart: value.index, end }];
}

function depthChange(word: string): number {
  return Number(word === "{" || word === "[") - Number(word === "}" || word === "]");
}

/** Valid JSON without the white space between its tokens. */
export function compactJson(json: string): string {
  return (json.match(lexeme) ?? []).join("");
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
