// Prepares a variable for promotion, which copies it from one environment to another.
//
// The promoted value must not refer back to the environment that it came from. In a promotion from
// `shop/dev/` to `shop/prod/`, a reference to `shop/dev/DB_PASSWORD` becomes `./DB_PASSWORD`, so
// that production uses its own password. If a reference cannot be rewritten, the variable is
// rejected.
import { addressIn } from "../../../contract/connection-text.ts";
import { autoMark } from "../../../contract/sensitive.ts";
import { scopeOf } from "./binding.ts";
import type { Wanted } from "./changes.ts";
import { referencesIn, referencesInto, withRelativeReferences } from "./links.ts";
import { isSetting, lastFolder, type Folder, type Variable } from "./variables.ts";

const maxShownLength = 80;

/**
 * Returns what `planVariableChanges` should store in the destination, or why the variable cannot be
 * promoted. `folders` are those of the environment that has the variable now.
 */
export function preparePromotion(
  variable: Variable,
  folders: readonly Folder[],
): Wanted | { readonly reason: string } {
  const { value, secret, prefix, key } = variable;
  const from = lastFolder(folders).prefix;
  if (value === undefined) return { reason: "its value cannot be read" };
  if (secret.isRotated === true) {
    return { reason: `it comes from ${secret.name}, which is rotated; a copy would soon be dead` };
  }
  const isMarkedManually =
    secret.mark !== undefined && secret.mark !== autoMark && isSetting(variable);
  const notes: string[] = [];
  const copy = { like: variable, notes, ...(isMarkedManually && { isSetting: true }) };
  if (typeof value !== "string") return { ...copy, value };

  // A developer's reference to production does not resolve in dev, but would in production.
  const { findObjection } = scopeOf(folders, new Map());
  const ids = referencesIn(value).map(({ secretId }) => secretId);
  for (const id of ids.filter((each) => !each.startsWith("./"))) {
    const objection = findObjection(id, secret.name);
    if (objection !== undefined) return { reason: `it refers to ${id}, but ${objection}` };
  }

  const relative = prefix === from ? withRelativeReferences(value, from) : value;
  const [remaining] = referencesInto(relative, from);
  if (remaining !== undefined) {
    return { reason: `it would still refer to ${remaining}; write that as {{holdfast:./NAME}}` };
  }
  // The plan shows a setting's value, because a host or a mode is often wrong for the destination.
  if (key === undefined && isSetting(variable)) {
    notes.push(`= ${relative.slice(0, maxShownLength)}`);
  }
  for (const name of referencesInto(value, from)) {
    notes.push(`its reference to ${name} becomes ./${name.slice(from.length)}`);
  }
  const unmoved = new Set(ids.filter((id) => !id.startsWith(from)));
  if (unmoved.size > 0) notes.push(`it refers to ${[...unmoved].join(", ")}`);
  if (hasLiteralHost(relative) && relative.includes("holdfast:./")) {
    notes.push(
      "check this URL: it still has the original environment's host and database, but its references now take the destination's values",
    );
  }
  return { ...copy, value: relative };
}

/** Returns whether the value is a connection URL whose host is written out and not a reference. */
function hasLiteralHost(value: string): boolean {
  // Replace each reference with `x`, so that the value can be parsed as a URL.
  const address = addressIn(value.replaceAll(/\{\{.*?\}\}/g, "x"));
  return address !== undefined && !/^x(?::|$)/.test(address.host);
}
