// The one reader of .env files. There is no standard: five popular readers give different values
// for one line. Unless a dialect is named, a file is read as all five read it, or for an
// environment as people ordinarily mean it. An error names keys and lines, never a value. The files
// that Holdfast writes for its own settings are env-file.ts's.
import { requirePlainFile, requirePlainValues, wrappingIn } from "./ciphertext.ts";
import { dialects, grammars, usualDialects, type Dialect } from "./dotenv-dialects.ts";
import { lineFeeds, TextError, type Note } from "./text.ts";

export interface Dotenv {
  /** In the order of the file. Of duplicate keys the last counts, as in every dialect. */
  readonly variables: ReadonlyMap<string, string>;
  /** The lines, from 1, that the named dialect ignores although they are not comments. */
  readonly ignoredLines: readonly number[];
  readonly notes: readonly Note[];
}

export interface LinkedDotenv extends Dotenv {
  /** The values that are built from other variables, as text and the names of those. */
  readonly links: ReadonlyMap<string, readonly (string | { readonly name: string })[]>;
}

export interface Assignment {
  readonly key: string;
  readonly value: string | undefined;
  readonly line: number;
  readonly lastLine: number;
  /** False for a word on its own, which may be a piece of a value and is never shown. */
  readonly isKey: boolean;
  /** The quotation mark with which the value begins, if the value is quoted. */
  readonly quote: string | undefined;
  /** It ends at a # that does not look like a comment. */
  readonly isCut: boolean;
  /** The value as it is written, without what a backslash or single quotes make literal. */
  readonly expandable: string;
}

type GrammarName = keyof typeof grammars;

interface Reading {
  readonly dialect: GrammarName;
  readonly assignments: readonly Assignment[];
  readonly otherLines: readonly number[];
}

const maxReportedLines = 10;
const limits = { lines: 200_000, characters: 64 * 1024 * 1024 };

/** `standIn` gives what later lines insert in place of a key's value. Throws `TextError`. */
export function readAs(
  text: string,
  dialect: GrammarName,
  standIn?: (key: string) => string,
): Reading {
  const grammar = grammars[dialect];
  const known = new Map<string, string | undefined>();
  const [assignments, otherLines] = [[] as Assignment[], [] as number[]];
  const scanner = new Scanner(text);
  let characters = 0;
  while (scanner.skipGap(dialect === "systemd" ? /\s+|[#;][^\n]*/y : /\s+|#[^\n]*/y)) {
    const { line } = scanner;
    const { key, raw }: Partial<Record<string, string>> =
      scanner.take(grammar.assignment)?.groups ?? {};
    if (key === undefined) {
      otherLines.push(line);
      scanner.take(/[^\n]*/y);
    } else {
      const value = raw === undefined ? undefined : grammar.value(raw, known);
      const isCut = scanner.isCutAtHash(value);
      known.set(key, standIn?.(key) ?? value);
      characters += value?.length ?? 0;
      assignments.push({
        key,
        value,
        line,
        lastLine: scanner.line,
        isKey: raw !== undefined,
        quote: /^\s*(['"])/.exec(raw ?? "")?.[1],
        isCut,
        expandable: expandableIn(raw),
      });
    }
    requireWithinLimits(assignments.length + otherLines.length, characters);
  }
  return { dialect, assignments, otherLines };
}

function expandableIn(raw = ""): string {
  const text = raw.trimStart();
  if (!/[$`]/.test(text) || text.startsWith("'")) return "";
  return (text.startsWith('"') ? text : text.replace(/\s#[^]*/, "")).replace(/\\[^]/g, "-");
}

function requireWithinLimits(lines: number, characters: number): void {
  if (lines > limits.lines) {
    throw new TextError(`it has over ${limits.lines} keys or lines; split it`);
  }
  if (characters > limits.characters) {
    throw new TextError(`its values expand to over ${limits.characters} characters`);
  }
}

class Scanner {
  line = 1;
  readonly #text: string;
  #at = 0;
  #taken = "";

  constructor(text: string) {
    this.#text = text;
  }

  /** Whether anything follows. */
  skipGap(gap: RegExp): boolean {
    while (this.take(gap) !== null);
    return this.#at < this.#text.length;
  }

  take(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.#at;
    try {
      const match = pattern.exec(this.#text);
      this.#taken = match?.[0] ?? "";
      this.#at += this.#taken.length;
      this.line += lineFeeds(this.#taken, 0, this.#taken.length);
      return match;
    } catch {
      // A pattern's stack holds millions of characters, and a value has at most 65,536.
      throw new TextError(`the value on line ${this.line} is too long, or its quote is not closed`);
    }
  }

  /** A comment has a space on both sides of its #. An unquoted password has not. */
  isCutAtHash(value = ""): boolean {
    if (!this.#taken.includes("#") || /^[^=:]*[=:]\s*['"`]/.test(this.#taken)) return false;
    const parts = this.#taken.split("#");
    const kept = value.split("#").length;
    return (
      kept < parts.length &&
      (/\S$/.test(parts[kept - 1]?.slice(-1) ?? "") || /^\S/.test(parts[kept] ?? ""))
    );
  }
}

function isRejected({ dialect, otherLines }: Reading): boolean {
  return grammars[dialect].otherLines === "rejects" && otherLines.length > 0;
}

/**
 * Parses the result of `readTextFile` or `decodeText`. Throws `TextError`, also for a file that is
 * encrypted.
 *
 * Without `dialect`, every dialect that reads a line must give it the same value. One that rejects
 * the whole file cannot be the one that the file was written for, and does not count.
 */
export function parseDotenv(text: string, dialect?: Dialect | "ordinary" | "editor"): Dotenv {
  requirePlainFile(text);
  requirePlainValues(text, likelyKeys(text));
  if (dialect === undefined) {
    return resultOf(agreed(usualDialects.map((each) => readAs(text, each))), []);
  }
  const reading = readAs(text, dialect);
  const isNamed = dialect !== "ordinary" && dialect !== "editor";
  if (isRejected(reading)) {
    const problem = isNamed
      ? `is not valid in the ${dialect} dialect`
      : "is not NAME=VALUE, or its quotes do not match";
    const message = `line ${reading.otherLines[0]} ${problem}`;
    throw dialect === "ordinary" ? malformed(message) : new TextError(message);
  }
  const unknown = reading.assignments.filter(({ value }) => value === undefined);
  const [open] = unknown;
  if (open === undefined) return resultOf(reading.assignments, reading.otherLines);
  if (!isNamed) throw ambiguity(unknown);
  throw new DialectError(
    `in the ${dialect} dialect, line ${open.line}${open.isKey ? ` (${open.key})` : ""} depends on a ` +
      "variable that the file does not set, a command, or the reader's release; write the value " +
      (open.quote === undefined ? "out in quotes" : "out without that part"),
    ({ option }) => `, or choose another ${option}`,
  );
}

function ambiguity(assignments: readonly Assignment[]): TextError {
  const unquoted = assignments.filter(({ quote }) => quote !== "'");
  const [shown, cause] =
    unquoted.length > 0
      ? [
          unquoted,
          "a #, a backslash, a backtick, or a $ other than ${NAME} of an earlier line; write the value out in single quotes",
        ]
      : [
          assignments,
          "a backslash that some take for an escape; write the value that the program should get without quotes",
        ];
  const places = firstOf(shown.map(({ key, line }) => `${key} on line ${line}`));
  return new DialectError(
    `programs read ${places} in different ways, because of ${cause}`,
    ({ naming }) => `, or name the program that reads the whole file ${naming}`,
  );
}

function firstOf(items: readonly string[]): string {
  const more = items.length - maxReportedLines;
  return items.slice(0, maxReportedLines).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

/** Unicode reserves it for such internal use. */
const linkMark = "\ufdd1";

/**
 * Also finds which values insert others, to a depth of `maxDepth`. A value that cannot be rebuilt
 * from the final values of earlier keys, as after `${A:-default}`, is not among the links.
 */
export function parseLinkedDotenv(
  text: string,
  dialect: Dialect | undefined,
  maxDepth: number,
): LinkedDotenv {
  const parsed = parseDotenv(text, dialect ?? "ordinary");
  const { variables } = parsed;
  const standIn = (key: string): string => linkMark + key + linkMark;
  const { assignments } = readAs(text, dialect ?? "ordinary", standIn);
  const last = new Map(assignments.map((each) => [each.key, each]));
  const links = new Map<string, (string | { name: string })[]>();
  const depths = new Map<string, number>();
  for (const { key, value = "" } of assignments.filter((each) => last.get(each.key) === each)) {
    const pieces = text.includes(linkMark) ? [] : value.split(linkMark);
    const parts = pieces.map((piece, at) => (at % 2 === 0 ? piece : { name: piece }));
    const names = pieces.filter((_, at) => at % 2 === 1);
    const depth = names.reduce((most, name) => Math.max(most, 1 + (depths.get(name) ?? NaN)), 0);
    const rebuilt = pieces.map((piece, at) => (at % 2 === 0 ? piece : variables.get(piece)));
    const isLinked = depth > 0 && depth <= maxDepth && rebuilt.join("") === variables.get(key);
    if (isLinked) links.set(key, parts);
    depths.set(key, isLinked ? depth : 0);
  }
  // Compose and shells would expand it.
  const notes = [...last.values()]
    .filter(({ expandable }) => dialect === undefined && /\$[\w$]/.test(expandable))
    .map(({ key }) => ({ name: key, detail: "its $ stays text" }));
  const defaults = dialect === "compose" || dialect === "python" ? defaultsIn(assignments) : [];
  return { ...parsed, links, notes: [...parsed.notes, ...notes, ...defaults] };
}

/** Notes each `${NAME:-default}` whose NAME the file's usual reader could get from elsewhere. */
function* defaultsIn(assignments: readonly Assignment[]): Generator<Note> {
  const earlier = new Set<string>();
  for (const { key, expandable } of assignments) {
    const names = new Set(expandable.replaceAll("$$", "").match(/(?<=\$\{)\w+(?=:?[-+])/g));
    const unset = firstOf([...names].filter((name) => !earlier.has(name)));
    const detail = `takes ${unset} as unset, because only earlier lines count, and no stored or inherited variable`;
    if (unset !== "") yield { name: key, detail };
    earlier.add(key);
  }
}

/** Words the advice to choose a dialect, in the terms of the command line or of a form. */
type DialectAdvice = (terms: Readonly<Record<"option" | "naming", string>>) => string;

/** An error that the choice of a dialect may resolve. Its message is for the command line. */
export class DialectError extends TextError {
  readonly problem: string;
  readonly advice: DialectAdvice;

  constructor(problem: string, advice: DialectAdvice) {
    super(
      problem + advice({ option: "--dialect", naming: `with --dialect ${dialects.join("|")}` }),
    );
    this.problem = problem;
    this.advice = advice;
  }
}

function malformed(problem: string): DialectError {
  return new DialectError(`${problem}; correct it`, ({ option }) => `, or choose a ${option}`);
}

function* likelyKeys(text: string): Generator<string> {
  for (const [key] of text.matchAll(/^\w+(?==)/gm)) yield key;
}

/** Shells, dotenvx and Ruby's dotenv would insert its output. */
const command = /\$\(|`[^`]+`/;

function resultOf(assignments: readonly Assignment[], ignoredLines: readonly number[]): Dotenv {
  const [variables, notes] = [new Map<string, string>(), [] as Note[]];
  for (const { key: name, value = "", line, isCut, expandable } of assignments) {
    const details = [
      (variables.get(name) ?? value) !== value && `line ${line} replaces its earlier value`,
      isCut && "the dialect drops its text from # on",
      [expandable, value].every((each) => command.test(each)) &&
        "its command is not run, and stays text",
      wrappingIn(`"${value.slice(0, 40)}`),
    ];
    for (const detail of details) if (typeof detail === "string") notes.push({ name, detail });
    variables.set(name, value);
  }
  return { variables, ignoredLines, notes };
}

function agreed(all: readonly Reading[]): readonly Assignment[] {
  const readings = all
    .filter((reading) => !isRejected(reading))
    .map((reading) => ({ ...reading, next: 0 }));
  const lines = new Set(
    readings.flatMap((each) => [...each.assignments.map(({ line }) => line), ...each.otherLines]),
  );
  const [result, disputes] = [[] as Assignment[], [] as string[]];
  let lastLine = 0;
  for (const line of [...lines].sort((one, other) => one - other)) {
    const votes = readings
      .map((each) => ({ dialect: each.dialect, own: takeLine(each, line) }))
      .filter(({ own }) => own.length > 0);
    // To one dialect at least this line is the inside of a value, whose first line was compared.
    if (line <= lastLine) continue;
    const first = votes.slice(0, 1).flatMap(({ own }) => own);
    const { key, value } = first[0] ?? {};
    if (key === undefined) {
      throw malformed(`line ${line} is not KEY=VALUE`);
    }
    lastLine = Math.max(...votes.map(({ own }) => own.at(-1)?.lastLine ?? 0));
    const camps = campsOf(votes);
    if (camps.length === 1 && value !== undefined) result.push(...first);
    else disputes.push(`${key} on line ${line} (${camps.join(" / ")})`);
  }
  if (disputes.length === 0) return result;
  throw disagreement(disputes);
}

/** The reading's next assignments, as far as they begin on this line and have a key. */
function takeLine(reading: Reading & { next: number }, line: number): Assignment[] {
  const from = reading.next;
  while (reading.assignments[reading.next]?.line === line) reading.next += 1;
  return reading.assignments.slice(from, reading.next).filter(({ isKey }) => isKey);
}

function disagreement(disputes: readonly string[]): TextError {
  return new DialectError(
    `the .env dialects disagree on ${firstOf(disputes)}`,
    ({ naming }) => `; name the program that reads the file ${naming}`,
  );
}

/** The dialects, grouped by the values that they parse. */
function campsOf(votes: readonly { dialect: GrammarName; own: readonly Assignment[] }[]): string[] {
  const camps = new Map<string, GrammarName[]>();
  for (const { dialect, own } of votes) {
    const result = JSON.stringify(own.map(({ key, value }) => [key, value]));
    camps.set(result, [...(camps.get(result) ?? []), dialect]);
  }
  return Array.from(camps.values(), (camp) => camp.join(", "));
}
