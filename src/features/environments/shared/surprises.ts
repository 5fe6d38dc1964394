// Warns of likely mistakes in a value that a user has typed or pasted, such as a trailing space. A
// warning quotes nothing of the value except a shell variable such as `${DB_HOST}`.
import type { Content } from "./variables.ts";

export function findLikelyMistakes(
  name: string,
  value: Content | undefined,
  isVariable: (name: string) => boolean,
): string[] {
  if (typeof value !== "string") return [];
  const notes: string[] = [];
  const shellVariable = findShellVariable(value, isVariable);
  if (shellVariable !== undefined) {
    const target = shellVariable.replace(/\W/g, "");
    notes.push(`${shellVariable} stays text; a reference is {{holdfast:./${target}}}`);
  }
  // A value of several lines, such as a PEM key, normally ends with a line break.
  const isOneLine = !value.trim().includes("\n");
  if (isOneLine && value !== value.trim()) {
    notes.push("it begins or ends with a space or a line break");
  }
  const startsWithTwoAssignments = /^(?:[A-Z][A-Z\d_]*=.*\r?\n){2}/.test(`${value}\n`);
  if (value.startsWith(`${name}=`) || startsWithTwoAssignments) {
    notes.push("it looks like NAME=VALUE, and all of that is the value");
  }
  return notes;
}

/**
 * Returns the first `${NAME}` or `$NAME` in the value. The form without braces counts only if the
 * variable exists, because passwords often contain a dollar sign.
 */
function findShellVariable(
  value: string,
  isVariable: (name: string) => boolean,
): string | undefined {
  const candidates = value.match(/\$\{\w+\}|\$\w+/g);
  return candidates?.find((each) => each.startsWith("${") || isVariable(each.slice(1)));
}
