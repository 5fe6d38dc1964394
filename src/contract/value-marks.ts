// Whether a stored value is a setting according to its secret's mark.
import { jsonFields, plainValue } from "../base/json-object.ts";
import { looksLikeSetting } from "./obvious-settings.ts";
import { autoMark } from "./sensitive.ts";

interface MarkedValue {
  readonly name: string;
  /** The value of the secret's tag `holdfast:plain`. */
  readonly mark?: string | undefined;
  readonly value?: string | Uint8Array | undefined;
}

/** The mark as it applies to one stored value of the secret. */
export function markFor({ name, mark, value }: MarkedValue): string | undefined {
  if (mark !== autoMark || typeof value !== "string") return mark;
  const isObvious = looksLikeSetting(name.replace(/^.*\//, ""), wrappedValue(name, value) ?? value);
  return isObvious ? "true" : mark;
}

/** The value in an object whose only key is the last part of the secret's name. */
export function wrappedValue(secretName: string, text: string): string | undefined {
  const fields = jsonFields(text);
  const json = fields?.size === 1 ? fields.get(secretName.replace(/^.*\//, "")) : undefined;
  return json === undefined ? undefined : plainValue(json);
}
