// Writes a .env file whose values the target dialects read back unchanged.
import { usualDialects, type Dialect } from "./dotenv-dialects.ts";
import { readAs } from "./dotenv.ts";
import { shellQuoted } from "./env-file.ts";
import { TextError } from "./text.ts";

type Reader = Parameters<typeof readAs>[1];

export interface RenderedDotenv {
  readonly text: string;
  /** For each further likely reader of the file, the keys that it would get wrong. */
  readonly misread: ReadonlyMap<Reader, readonly string[]>;
}

/** Values that every dialect reads literally, without quotes. */
const plain = /^[\w@%+=:,./-]*$/;

/**
 * For `dialect`, or else for each of the usual five. Throws `TextError`, which names the keys that
 * cannot be written so.
 */
export function renderDotenv(
  variables: ReadonlyMap<string, string>,
  dialect?: Dialect,
): RenderedDotenv {
  const targets = dialect === undefined ? usualDialects : [dialect];
  const misread = new Map(furtherReaders(dialect).map((reader) => [reader, [] as string[]]));
  const [lines, failed] = [[] as string[], [] as string[]];
  for (const [key, value] of variables) {
    const line =
      lineFor(key, value, [...targets, ...misread.keys()]) || lineFor(key, value, targets);
    if (line === "") failed.push(key);
    else lines.push(dialect === "shell" ? `export ${line}` : line);
    const others = [...misread].filter(([reader]) => !readsBack(line, reader, key, value));
    for (const [, keys] of others) keys.push(key);
  }
  if (failed.length === 0) return { text: lines.join(""), misread };
  const who =
    dialect === undefined ? "not every .env dialect can" : `the ${dialect} dialect cannot`;
  throw new TextError(`${who} read back ${failed.join(", ")} unchanged`);
}

/** The readers of an ordinary file, by their importance. */
const ordinaryReaders = ["dotenv", "compose", "python", "shell", "ordinary", "node"] as const;

/** Each value in the spelling that suits most of the usual readers. Throws `TextError`. */
export function renderOrdinaryDotenv(variables: ReadonlyMap<string, string>): RenderedDotenv {
  const misread = new Map<Reader, string[]>();
  const lines = Array.from(variables, ([key, value]) => {
    const served: Reader[] = [];
    let line = "";
    for (const reader of ordinaryReaders) {
      const isServed = line !== "" && readsBack(line, reader, key, value);
      const better = isServed ? line : lineFor(key, value, [...served, reader]);
      if (better !== "") served.push(reader);
      else if (reader !== "ordinary") misread.set(reader, [...(misread.get(reader) ?? []), key]);
      line = better || line;
    }
    if (line === "") throw new TextError(`no .env dialect can read back ${key} unchanged`);
    return line;
  });
  return { text: lines.join(""), misread };
}

/** A line for the grammar `editor`, which reads back any value. */
export function editorLine(key: string, value: string): string {
  if (plain.test(value)) return `${key}=${value}\n`;
  const escaped = value.replace(/["\\$]/g, "\\$&").replaceAll("\r", "\\r");
  const linked = escaped.replace(/\{\{holdfast:\.\/([\w.-]+)\}\}/g, "${$1}");
  return linked === escaped && !/['\r]/.test(value)
    ? `${key}='${value}'\n`
    : `${key}="${linked}"\n`;
}

function furtherReaders(dialect: Dialect | undefined): readonly ("shell" | "node")[] {
  if (dialect === undefined) return ["shell", "node"];
  return dialect === "dotenv" ? ["node"] : [];
}

/** The first spelling that all `readers` read back unchanged. Empty if there is none. */
function lineFor(key: string, value: string, readers: readonly Reader[]): string {
  for (const spelling of spellings(value)) {
    const line = `${key}=${spelling}\n`;
    if (readers.every((reader) => readsBack(line, reader, key, value))) return line;
  }
  return "";
}

/** Ways to write a value, plainest first. */
function* spellings(value: string): Generator<string> {
  const breaks = (text: string): string => text.replaceAll("\n", "\\n").replaceAll("\r", "\\r");
  const escaped = (special: RegExp): string => value.replace(special, "\\$&");
  if (plain.test(value)) yield value;
  yield `'${value}'`;
  yield `"${breaks(value)}"`;
  yield `"${breaks(escaped(/["\\]/g))}"`;
  yield `"${breaks(escaped(/["\\$]/g))}"`;
  yield `"${escaped(/["\\$`]/g)}"`;
  yield `\`${value}\``;
  yield value;
  // A reader of text files would change a carriage return.
  yield shellQuoted(value).replaceAll("\r", () => "'$'\\r''");
}

function readsBack(line: string, reader: Reader, key: string, value: string): boolean {
  if (line === `${key}=${value}\n` && /^[A-Za-z_]\w*$/.test(key) && plain.test(value)) return true;
  if (/[\0\r\p{Cs}]/u.test(line)) return false;
  // To python-dotenv 1.2.1 and earlier, any backslash escapes the closing quote.
  if (reader === "python" && /\\['"]\n$/.test(line)) return false;
  // A quote that is left open would run on to a later line that has one.
  return ["", "Z='\n", "Z=`\n", 'Z="\n'].every((next) => {
    const [found, second] = readAs(line + next, reader).assignments;
    return (
      found?.line === 1 &&
      found.key === key &&
      found.value === value &&
      (second?.line ?? Infinity) > found.lastLine
    );
  });
}
