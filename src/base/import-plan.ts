// What the command line and the console share of an import: the lines of a plan, the keys of a .env
// file, and the limits that a secret must meet.
import { parseDotenv, type Dialect } from "./dotenv.ts";

/** A line of the plan. It never holds a value. */
export interface Entry {
  readonly action: "create" | "update" | "unchanged" | "skip" | "note" | "conflict" | "invalid";
  readonly name: string;
  readonly detail?: string | undefined;
}

/** An unquoted value with a # that follows no space: more likely a password than a comment. */
const cutAtHash = /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*=[ \t]*[^\s'"`#]*#/gm;

/** The values as JSON text, and what the plan says about the file. Throws `TextError`. */
export function envFields(
  text: string,
  dialect: Dialect | undefined,
): { fields: ReadonlyMap<string, string>; entries: readonly Entry[] } {
  const { variables, ignoredLines } = parseDotenv(text, dialect);
  const entries = ignoredLines.map((line): Entry => {
    return { action: "skip", name: `line ${line}`, detail: "the dialect ignores it" };
  });
  for (const [, name = ""] of dialect === "dotenv" ? text.matchAll(cutAtHash) : []) {
    const detail = "the dialect drops its text from # on";
    if (variables.has(name)) entries.push({ action: "note", name, detail });
  }
  const fields = new Map(Array.from(variables, ([key, value]) => [key, JSON.stringify(value)]));
  return { fields, entries };
}

export const maxValueBytes = 65_536;

export function nameProblem(name: string): string | undefined {
  if (/^[\w/+=.@!-]{1,512}$/.test(name)) return undefined;
  return "a name has 1 to 512 letters, digits and characters of /_+=.@!-";
}

interface Version {
  readonly value: string | Uint8Array;
  readonly labels: readonly string[];
}

function versionProblem({ value, labels }: Version): string | undefined {
  const which = labels.includes("AWSCURRENT") ? "its value" : "an earlier version";
  const bytes = (typeof value === "string" ? new TextEncoder().encode(value) : value).length;
  if (bytes > maxValueBytes) return `${which} has ${bytes} bytes; the limit is ${maxValueBytes}`;
  const isMalformed = typeof value === "string" && /\p{Cs}/u.test(value);
  return isMalformed ? `${which} is not valid Unicode` : undefined;
}

/** The limits that a request checks as a whole, without naming the secret. */
export function limitProblem(secret: {
  readonly name: string;
  readonly versions: readonly Version[];
  readonly tags?: Readonly<Record<string, string>> | undefined;
}): string | undefined {
  const { name, versions, tags = {} } = secret;
  const isLong = Object.entries(tags).some(([key, text]) => key.length > 128 || text.length > 256);
  return (
    nameProblem(name) ??
    versions.map(versionProblem).find(Boolean) ??
    (isLong ? "a tag's key has over 128 characters, or its value over 256" : undefined)
  );
}
