// What a promotion wants in the destination, for `changesFor`.
import { addressIn } from "../../../contract/connection-text.ts";
import { looksLikeSetting } from "../../../contract/obvious-settings.ts";
import { autoMark } from "../../../contract/sensitive.ts";
import type { Wanted } from "./changes.ts";
import { referencesInto, withRelativeReferences } from "./links.ts";
import { isSetting, type Variable } from "./variables.ts";

/** For a variable of the environment whose last folder is `from`. */
export function promoted(variable: Variable, from: string): Wanted | { readonly reason: string } {
  const { value, secret, prefix, key } = variable;
  if (value === undefined) return { reason: "its value cannot be read" };
  if (secret.isRotated === true) {
    return { reason: `it comes from ${secret.name}, which is rotated; a copy would soon be dead` };
  }
  // A mark that was made for a placeholder would leave the destination's real value unguarded.
  const isMarkedByHand =
    secret.mark !== undefined && secret.mark !== autoMark && isSetting(variable);
  const isObvious = typeof value === "string" && looksLikeSetting(variable.name, value);
  const unmarked = isMarkedByHand && !isObvious ? ["its mark as a setting is not promoted"] : [];
  if (typeof value !== "string") return { like: variable, value, notes: unmarked };
  const relative = prefix === from ? withRelativeReferences(value, from) : value;
  const [left] = referencesInto(relative, from);
  if (left !== undefined) {
    return { reason: `it would still refer to ${left}; write that as {{holdfast:./NAME}}` };
  }
  const notes = referencesInto(value, from).map(
    (name) => `its reference to ${name} becomes ./${name.slice(from.length)}`,
  );
  const { host = "x" } = addressIn(relative.replaceAll(/\{\{.*?\}\}/g, "x")) ?? {};
  if (relative.includes("holdfast:./") && !/^x(?::|$)/.test(host)) {
    notes.push(
      "it keeps the source's host and database, with the destination's values for its references",
    );
  }
  // A host or a mode of the source is often wrong in the destination.
  const shown =
    key === undefined && isObvious && isSetting(variable) ? [`= ${relative.slice(0, 80)}`] : [];
  return { like: variable, value: relative, notes: [...unmarked, ...shown, ...notes] };
}
