// The grammar of each .env dialect. No value comes from this process's environment.
import { TextError } from "./text.ts";

/** Without a named dialect, a file is read as all of these read it. */
export const usualDialects = ["dotenv", "python", "docker", "compose", "systemd"] as const;
export const dialects = [...usualDialects, "shell"] as const;
export type Dialect = (typeof dialects)[number];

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
const controls: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  E: "\x1b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

/** `NAME: value` does not match, so that YAML from a pipe is not read as a .env file. */
const ordinaryAssignment =
  /(?:export[ \t]+)?(?<key>[\p{L}\p{N}_.-]+)[ \t]*=(?<raw>[ \t]*(?:'[^']*'|"(?:\\[^]|[^"\\])*")|(?![ \t]*['"])[^\n]*)[ \t]*(?:#[^\n]*)?(?=\n|$)/uy;

/** `node` only checks an export, because releases of Node.js read other lines differently. */
export const grammars: Readonly<Record<Dialect | "node" | "ordinary" | "editor", Grammar>> = {
  // What people mean by a .env file. A line that they could mean in two ways has no value.
  ordinary: { assignment: ordinaryAssignment, value: ordinaryValue, otherLines: "rejects" },
  // The file of `holdfast edit`, which has one reader, so that nothing is ambiguous.
  editor: { assignment: ordinaryAssignment, value: editorValue, otherLines: "rejects" },
  // The `dotenv` package of Node.js.
  dotenv: {
    assignment:
      /(?:export[ \t]+)?(?<key>[\w.-]+)(?:[ \t]*=|:[ \t])(?<raw>\s*(?<q>['"`])(?:\\\k<q>|(?!\k<q>)[^])*\k<q>[ \t]*|[^#\n]*)(?:#[^\n]*)?(?=\n|$)/y,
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
      /(?:export[ \t]+)?(?<k>'?)(?<key>[^=#\s']+)\k<k>[ \t]*=(?<raw>[ \t]*(?<q>['"])(?:\\[^]|(?!\k<q>)[^\\])*\k<q>|(?![ \t]*['"])[^\n]*)[ \t]*(?:#[^\n]*)?(?=\n|$)/y,
    // `A= #fff` is a value to some releases and a comment to others.
    value: (raw, known) =>
      /^[ \t]+#\S/.test(raw) ? undefined : expanded(pythonValue(raw), pythonVariable, known),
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
  // A file that a POSIX shell sources.
  shell: {
    assignment:
      /(?:(?:export|declare -x)[ \t]+)?(?<key>[A-Za-z_]\w*)=(?<raw>(?:\$'(?:\\[^]|[^'\\])*'|'[^']*'|"(?:\\[^]|[^"\\])*"|\\[^]|\$(?!')|[^ \t\n'"\\$;&|<>()])*)(?:[ \t]*;|[ \t]+#[^\n]*|(?=[ \t]*(?:\n|$)))/y,
    value: shellValue,
    otherLines: "rejects",
  },
  // `node --env-file`: the next quote of its kind ends a value.
  node: {
    assignment: /(?<key>[\w.-]+)=(?<raw>'[^']*'|"[^"]*"|`[^`]*`|(?!['"`])[^#\n]*)(?=\n|$)/y,
    value: (raw) => {
      const inner = /^['"`]/.test(raw) ? raw.slice(1, -1) : raw.trim();
      return raw.startsWith('"') ? unescaped(inner, /\\(n)/g) : inner;
    },
    otherLines: "ignores",
  },
};

function unescaped(text: string, escape: RegExp): string {
  return text.replace(escape, (_all, letter: string) => controls[letter] ?? letter);
}

function withoutComment(raw: string): string {
  return raw.replace(/\s#[^]*/, "").trim();
}

function ordinaryValue(raw: string, known: Known): string | undefined {
  const text = raw.trimStart();
  const inner = text.slice(1, -1);
  if (text.startsWith("'")) return /\\(?:\\|$)/.test(inner) ? undefined : inner;
  const isQuoted = text.startsWith('"');
  const template = isQuoted ? unescaped(inner, /\\([nr])/g) : withoutComment(raw);
  const isAmbiguous = isQuoted ? /\\[\\'"`$\nabftv0]/.test(inner) : /#|^`|\\\$/.test(template);
  // Some readers expand $NAME and others keep it. If the file lacks NAME, it is part of a password.
  const isBare = [...template.matchAll(/\$(\w+)/g)].some(([, name = ""]) => known.has(name));
  if (isAmbiguous || isBare) return undefined;
  return expanded(template, /\$\{(?:(?<name>[\w.-]+)\})?/g, known);
}

function editorValue(raw: string): string {
  const text = raw.trimStart();
  if (text.startsWith("'")) return text.slice(1, -1);
  const isQuoted = text.startsWith('"');
  const special = isQuoted ? /\$\{([\w.-]+)\}|\\([\\"$nrt])/g : /\$\{([\w.-]+)\}()/g;
  return (isQuoted ? text.slice(1, -1) : withoutComment(raw)).replace(
    special,
    (_all, name: string | undefined, letter: string) =>
      name === undefined ? (controls[letter] ?? letter) : `{{holdfast:./${name}}}`,
  );
}

function pythonValue(raw: string): string {
  const text = raw.trimStart();
  if (text.startsWith("'")) return unescaped(text.slice(1, -1), /\\([\\'])/g);
  if (text.startsWith('"')) return unescaped(text.slice(1, -1), /\\([\\'"abfnrtv])/g);
  return withoutComment(raw);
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
    const literal = all === "$$" ? "$" : groups["escaped"]?.replace("\n", "");
    const value = literal ?? substitute(groups, known);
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

/** This is the only command that a file for the shell may run. */
export const shellCarriageReturn = String.raw`$(printf '\r')`;

/** Undefined for anything but text and variables of the file: it would run or look something up. */
function shellValue(raw: string, known: Known): string | undefined {
  const piece =
    /\$'((?:\\[^]|[^'\\])*)'|'([^']*)'|"((?:\\[^]|[^"\\])*)"|((?:\\[^]|\$(?!')|[^'"\\$])+)/gy;
  const pieces = Array.from(raw.matchAll(piece), ([, escapes, single, double, bare = ""]) => {
    if (escapes !== undefined) return shellEscapes(escapes);
    if (double === shellCarriageReturn) return "\r";
    if (double !== undefined) {
      return expanded(
        double,
        /\\(?<escaped>[$`"\\\n])|\$(?:\{(?<name>\w+)\}|(?<bare>\w+))|`|\$(?![ \t\n]|$)/g,
        known,
      );
    }
    return (
      single ??
      expanded(
        bare,
        /\\(?<escaped>[^])|\$(?:\{(?<name>\w+)\}|(?<bare>\w+))|[`${]|(?<=^|:)~/g,
        known,
      )
    );
  });
  return pieces.includes(undefined) ? undefined : pieces.join("");
}

/** The escapes of `$'…'` that `export -p` and `printf %q` write for ASCII. */
function shellEscapes(text: string): string | undefined {
  const escape = /\\(?:([01][0-7]{2})|([\\'"abEfnrtv]))/g;
  if (text.replace(escape, "").includes("\\")) return undefined;
  return text.replace(escape, (_all, octal: string | undefined, letter: string) =>
    octal === undefined
      ? (controls[letter] ?? letter)
      : String.fromCharCode(Number.parseInt(octal, 8)),
  );
}
