// .env files. There is no standard: five popular readers give different values for one line, so a
// file is read as all five read it unless a dialect is named. Nothing comes from this process's
// environment, and an error names keys and lines, never a value.
// The files that Holdfast writes for a shell to source are env-file.ts's.
import { decodeText, TextError } from "./text.ts";

export const dialects = ["dotenv", "python", "docker", "compose", "systemd"] as const;
export type Dialect = (typeof dialects)[number];

export interface Dotenv {
  /** In the order of the file. Of duplicate keys the last counts, as in every dialect. */
  readonly variables: ReadonlyMap<string, string>;
  /** The lines, from 1, that the named dialect ignores although they are not comments. */
  readonly ignoredLines: readonly number[];
}

/** The values so far. Undefined: the dialect would take it, or a part, from the environment. */
type Known = ReadonlyMap<string, string | undefined>;

interface Grammar {
  /** Sticky. Matches one assignment, with the groups `key` and, unless it has no value, `raw`. */
  readonly assignment: RegExp;
  readonly value: (raw: string, known: Known) => string | undefined;
  /** What the dialect does with any other line. */
  readonly otherLines: "ignores" | "rejects";
}

/** Expansion can double a value's length on every line. */
const maxValueLength = 1024 * 1024;
const maxReportedLines = 10;
const controls: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

const grammars: Readonly<Record<Dialect, Grammar>> = {
  // The `dotenv` package of Node.js.
  dotenv: {
    assignment:
      /(?:export[ \t]+)?(?<key>[\w.-]+)(?:[ \t]*=|:[ \t])(?<raw>[ \t]*(?<q>['"`])(?:\\\k<q>|(?!\k<q>)[^])*\k<q>[ \t]*|[^#\n]*)(?:#[^\n]*)?(?=\n|$)/y,
    value: (raw) => {
      const text = raw.trim();
      const inner = /^(['"`])[^]*\1$/.test(text) ? text.slice(1, -1) : text;
      return text.startsWith('"') ? unescaped(inner, /\\([nr])/g) : inner;
    },
    otherLines: "ignores",
  },
  // python-dotenv.
  python: {
    assignment:
      /(?:export[ \t]+)?(?<k>'?)(?<key>[^=#\s']+)\k<k>[ \t]*=(?<raw>[ \t]*(?<q>['"])(?:\\\k<q>|(?!\k<q>)[^])*\k<q>|(?![ \t]*['"])[^\n]*)[ \t]*(?:#[^\n]*)?(?=\n|$)/y,
    value: (raw, known) => expanded(pythonValue(raw), pythonVariable, known),
    otherLines: "ignores",
  },
  // `docker run --env-file`.
  docker: {
    assignment: /(?<key>[^=\s]+)(?:=(?<raw>[^\n]*))?(?=\n|$)/y,
    value: (raw) => raw,
    otherLines: "rejects",
  },
  // Docker Compose.
  compose: {
    assignment:
      /(?:export[ \t]+)?(?<key>[\p{L}\p{N}_.[\]-]+)[ \t]*(?:[=:][ \t]*(?<raw>(?<q>['"])(?:\\[^]|(?!\k<q>)[^\\])*\k<q>|(?!['" \t])[^\n]*)|(?=\n|$))/uy,
    value: composeValue,
    otherLines: "rejects",
  },
  // `EnvironmentFile=`: quoted pieces, then a bare one in which quotes are ordinary characters.
  systemd: {
    assignment:
      /(?<key>[A-Za-z_]\w*)[ \t]*=(?<raw>(?:[ \t]*(?:'[^']*'?|"(?:\\[^]|[^"\\])*"?))*(?:\\[^]?|[^\\\n])*)/y,
    value: systemdValue,
    otherLines: "ignores",
  },
};

function unescaped(text: string, escape: RegExp): string {
  return text.replace(escape, (_all, letter: string) => controls[letter] ?? letter);
}

function pythonValue(raw: string): string {
  const text = raw.trimStart();
  if (text.startsWith("'")) return unescaped(text.slice(1, -1), /\\([\\'])/g);
  if (text.startsWith('"')) return unescaped(text.slice(1, -1), /\\([\\'"abfnrtv])/g);
  return raw.replace(/\s#[^]*/, "").trim();
}

function composeValue(raw: string, known: Known): string | undefined {
  const inner = raw.slice(1, -1);
  if (raw.startsWith("'")) return inner.replace(/\\[^]/g, (pair) => (pair === "\\'" ? "'" : pair));
  const template = raw.startsWith('"')
    ? inner.replace(/\\(?:0([0-7]{3})|([\\"$abfnrtv]))/g, (_all, octal?: string, letter = "") => {
        if (octal !== undefined) return String.fromCharCode(Number.parseInt(octal, 8));
        return letter === "$" ? "$$" : (controls[String(letter)] ?? String(letter));
      })
    : raw.replace(/ #[^]*/, "").trimEnd();
  return expanded(template, composeVariable, known);
}

function systemdValue(raw: string): string {
  const piece = /[ \t]*(?:'([^']*)'?|"((?:\\[^]|[^"\\])*)"?|([^]*))/gy;
  const joined = (_all: string, character: string): string => (character === "\n" ? "" : character);
  return raw.replace(piece, (_all, single?: string, double?: string, bare?: string) => {
    const quoted = single ?? double?.replace(/\\(["\\`$\n])/g, joined);
    if (quoted !== undefined) return quoted;
    const text = bare ?? "";
    // A blank after a backslash is not trailing.
    const kept = text.trimEnd().length + (text.trimEnd().endsWith("\\") ? 1 : 0);
    return text.slice(0, kept).replace(/\\([^]?)/g, joined);
  });
}

const pythonVariable = /\$\{(?<name>[^}:]{0,256})(?::(?<operator>-)(?<word>[^}]{0,4096}))?\}/g;
/** The last alternative takes what is nested or malformed, which then has no value. */
const composeVariable =
  /\$(?:\$|(?<bare>[A-Za-z_]\w*)|\{(?<name>[A-Za-z_]\w*)(?:(?<operator>:?[-+?])(?<word>[^}$]*))?\}|\{)/g;

/** Replaces references to earlier keys. Undefined if one is not in the file and has no default. */
function expanded(text: string, variable: RegExp, known: Known): string | undefined {
  let [result, from] = ["", 0];
  for (const { 0: all, index, groups = {} } of text.matchAll(variable)) {
    const value = all === "$$" ? "$" : substitute(groups, known);
    if (value === undefined) return undefined;
    result += text.slice(from, index) + value;
    from = index + all.length;
    if (result.length > maxValueLength) {
      throw new TextError(`a value expands to over ${maxValueLength} characters`);
    }
  }
  return result + text.slice(from);
}

function substitute(groups: Partial<Record<string, string>>, known: Known): string | undefined {
  const { bare = "", name = bare, operator = "", word } = groups;
  const value = known.get(name);
  const isSet = known.has(name) && !(operator.startsWith(":") && value === "");
  if (operator.endsWith("+")) return isSet ? word : "";
  if (isSet) return value;
  return operator.endsWith("-") ? word : undefined;
}

interface Assignment {
  readonly key: string;
  readonly value: string | undefined;
  readonly lastLine: number;
  /** False for a word on its own, which may be a piece of a value and is never shown. */
  readonly isKey: boolean;
}

interface Reading {
  readonly dialect: Dialect;
  /** By first line. */
  readonly assignments: ReadonlyMap<number, Assignment>;
  readonly otherLines: readonly number[];
}

function read(text: string, dialect: Dialect): Reading {
  const grammar = grammars[dialect];
  const [assignments, known] = [
    new Map<number, Assignment>(),
    new Map<string, string | undefined>(),
  ];
  const otherLines: number[] = [];
  let [at, line] = [0, 1];
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    at += match?.[0].length ?? 0;
    line += (match?.[0] ?? "").split("\n").length - 1;
    return match;
  };
  const gap = dialect === "systemd" ? /(?:\s|[#;][^\n]*)*/y : /(?:\s|#[^\n]*)*/y;
  for (take(gap); at < text.length; take(gap)) {
    const first = line;
    const { key, raw }: Partial<Record<string, string>> = take(grammar.assignment)?.groups ?? {};
    if (key === undefined) {
      otherLines.push(first);
      take(/[^\n]*/y);
      continue;
    }
    const value = raw === undefined ? undefined : grammar.value(raw, known);
    known.set(key, value);
    assignments.set(first, { key, value, lastLine: line, isKey: raw !== undefined });
  }
  return { dialect, assignments, otherLines };
}

function isRejected({ dialect, otherLines }: Reading): boolean {
  return grammars[dialect].otherLines === "rejects" && otherLines.length > 0;
}

/**
 * Parses the result of `readTextFile` or `decodeText`. Throws `TextError`.
 *
 * Without `dialect`, every dialect that reads a line must give it the same value. One that rejects
 * the whole file cannot be the one that the file was written for, and does not count.
 */
export function parseDotenv(text: string, dialect?: Dialect): Dotenv {
  if (dialect === undefined) return agreed(dialects.map((each) => read(text, each)));
  const reading = read(text, dialect);
  if (isRejected(reading)) {
    throw new TextError(`line ${reading.otherLines[0]} is not valid in the ${dialect} dialect`);
  }
  const variables = new Map<string, string>();
  for (const [line, assignment] of reading.assignments) {
    if (assignment.value === undefined) throw needsEnvironment(line, assignment, dialect);
    variables.set(assignment.key, assignment.value);
  }
  return { variables, ignoredLines: reading.otherLines };
}

function needsEnvironment(line: number, { key, isKey }: Assignment, dialect: Dialect): TextError {
  return new TextError(
    `in the ${dialect} dialect, line ${line}${isKey ? ` (${key})` : ""} depends on a variable ` +
      "that the file does not set; write the value out, or choose another --dialect",
  );
}

function agreed(all: readonly Reading[]): Dotenv {
  const readings = all.filter((reading) => !isRejected(reading));
  const lines = new Set(
    readings.flatMap((each) => [...each.assignments.keys(), ...each.otherLines]),
  );
  const [variables, disputes] = [new Map<string, string>(), [] as string[]];
  let lastLine = 0;
  for (const line of [...lines].sort((one, other) => one - other)) {
    // To one dialect at least this line is the inside of a value, whose first line was compared.
    if (line <= lastLine) continue;
    const votes = readings.flatMap(({ dialect, assignments }) => {
      const assignment = assignments.get(line);
      return assignment?.isKey === true ? [{ dialect, assignment }] : [];
    });
    const { key, value } = votes[0]?.assignment ?? {};
    if (key === undefined) {
      throw new TextError(`line ${line} is not KEY=VALUE; correct it, or choose a --dialect`);
    }
    lastLine = Math.max(...votes.map(({ assignment }) => assignment.lastLine));
    const camps = campsOf(votes);
    if (camps.length === 1 && value !== undefined) variables.set(key, value);
    else disputes.push(`${key} on line ${line} (${camps.join(" / ")})`);
  }
  if (disputes.length === 0) return { variables, ignoredLines: [] };
  const more = disputes.length - maxReportedLines;
  throw new TextError(
    `the .env dialects disagree on ${disputes.slice(0, maxReportedLines).join(", ")}` +
      `${more > 0 ? ` and ${more} more` : ""}; name the program that reads the file with ` +
      `--dialect ${dialects.join("|")}`,
  );
}

/** The dialects, grouped by what they read. */
function campsOf(votes: readonly { dialect: Dialect; assignment: Assignment }[]): string[] {
  const camps = new Map<string, Dialect[]>();
  for (const { dialect, assignment } of votes) {
    const result = JSON.stringify([assignment.key, assignment.value]);
    camps.set(result, [...(camps.get(result) ?? []), dialect]);
  }
  return Array.from(camps.values(), (camp) => camp.join(", "));
}

/** Ways to write a value, plainest first. */
function spellings(value: string): readonly string[] {
  const breaks = (text: string): string => text.replaceAll("\n", "\\n").replaceAll("\r", "\\r");
  const escaped = (special: RegExp): string => value.replace(special, "\\$&");
  return [
    ...(/^[\w@%+=:,./-]*$/.test(value) ? [value] : []),
    `'${value}'`,
    `"${breaks(value)}"`,
    `"${breaks(escaped(/["\\]/g))}"`,
    `"${breaks(escaped(/["\\$]/g))}"`,
    `"${escaped(/["\\$`]/g)}"`,
    `\`${value}\``,
    value,
  ];
}

/**
 * A file that `dialect`, or else each of the five, reads back unchanged. Throws `TextError`, which
 * names the keys that cannot be written so.
 */
export function renderDotenv(variables: ReadonlyMap<string, string>, dialect?: Dialect): string {
  const targets = dialect === undefined ? dialects : [dialect];
  const [lines, failed] = [[] as string[], [] as string[]];
  for (const [key, value] of variables) {
    const line = spellings(value)
      .map((spelling) => `${key}=${spelling}\n`)
      .find((each) => targets.every((target) => readsBack(each, target, key, value)));
    if (line === undefined) failed.push(key);
    else lines.push(line);
  }
  if (failed.length === 0) return lines.join("");
  const who =
    dialect === undefined ? "not every .env dialect can" : `the ${dialect} dialect cannot`;
  throw new TextError(`${who} read back ${failed.join(", ")} unchanged`);
}

function readsBack(line: string, dialect: Dialect, key: string, value: string): boolean {
  if (line.includes("\0")) return false;
  // A quote that is left open would run on to a later line that has one.
  return ["", "Z='\n", "Z=`\n", 'Z="\n'].every((next) => {
    const found = read(decodeText(Buffer.from(line + next)), dialect).assignments.get(1);
    return found?.key === key && found.value === value;
  });
}
