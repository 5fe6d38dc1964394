// What the command line and the console share of an import: the lines of a plan, and the limits
// that a secret must meet.

/** A line of the plan. It never holds a value. */
export interface Entry {
  readonly action: "create" | "update" | "unchanged" | "skip" | "note" | "conflict" | "invalid";
  readonly name: string;
  readonly detail?: string | undefined;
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
}): string | undefined {
  return nameProblem(secret.name) ?? secret.versions.map(versionProblem).find(Boolean);
}
