// What a typed or pasted value has that its writer probably did not mean. No note holds the value.
import type { Content } from "./variables.ts";

export function surprisesIn(
  name: string,
  value: Content | undefined,
  isVariable: (name: string) => boolean,
): string[] {
  if (typeof value !== "string") return [];
  const dollars = [...value.matchAll(/\$\{(\w+)\}|\$(\w+)/g)];
  const [dollar = ""] =
    dollars.find(([, braced, bare = ""]) => braced !== undefined || isVariable(bare)) ?? [];
  const isOneLine = !value.trim().includes("\n");
  const isAssignment =
    value.startsWith(`${name}=`) || /^(?:[A-Z][A-Z\d_]*=.*\r?\n){2}/.test(`${value}\n`);
  return Object.entries({
    [`${dollar} stays text; a reference is {{holdfast:./${dollar.replace(/\W/g, "")}}}`]:
      dollar !== "",
    "it begins or ends with a space or a line break": isOneLine && value !== value.trim(),
    "it looks like NAME=VALUE, and all of that is the value": isAssignment,
  }).flatMap(([note, applies]) => (applies ? [note] : []));
}
