// Finds the new values that are plainly not what a program expects: an empty value, or `PORT=true`.
// The usual cause is a script in which a shell variable was not set, or an imported .env.example.
import type { Outline } from "./outline.ts";
import { isSetting } from "./shared/variables.ts";

/** A setting such as `1` has two kinds, and must keep only one of them. */
const kinds = {
  number: /^-?\d+(?:\.\d+)?$/,
  switch: /^(?:true|false|yes|no|on|off|[01])$/i,
  URL: /^[a-z][a-z\d+.-]*:\/\/\S+$/i,
};

/** The version `1.2` looks like a number, and may become `1.2.1` or `1.3-rc1`. */
const version = /^\d+\.\d/;

export type Loss = "value" | keyof typeof kinds;

/** Returns undefined also if the caller may not read both values, so it tells them nothing new. */
export function findLoss(name: string, before: Outline, after: Outline): Loss | undefined {
  const variable = before.variables.get(name);
  const old = before.textOf(name)?.trim();
  const text = after.textOf(name)?.trim();
  if (variable === undefined || !old || text === undefined) return undefined;
  if (text === "") return "value";
  if (!isSetting(variable)) return undefined;
  if (version.test(old) && version.test(text)) return undefined;
  const had = (Object.keys(kinds) as (keyof typeof kinds)[]).filter((it) => kinds[it].test(old));
  return had.some((kind) => kinds[kind].test(text)) ? undefined : had[0];
}
