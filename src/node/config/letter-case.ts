// Fixed words of a configuration or bootstrap file, such as `by_hand`, count in any letter case.
import type { z } from "zod";

/** Rewrites a known word that is rejected for its letter case alone. Whether there was one. */
export function fixLetterCase(content: unknown, issue: z.core.$ZodIssue): boolean {
  if (issue.code !== "invalid_value" && issue.code !== "invalid_union") return false;
  type Fields = Record<PropertyKey, unknown> | undefined;
  const key = issue.path.at(-1) ?? "";
  const parent = issue.path
    .slice(0, -1)
    .reduce((outer, step) => outer?.[step] as Fields, content as Fields);
  const word = parent?.[key];
  if (parent === undefined || typeof word !== "string" || word === word.toLowerCase()) return false;
  parent[key] = word.toLowerCase();
  return true;
}
