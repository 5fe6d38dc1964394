// Decides how a secret's mark applies to one of its values.
//
// A secret's mark is the value of its tag `holdfast:plain`. The mark `true` declares that the
// secret is a setting, and so not sensitive. The mark `auto` does so only while the value looks
// like a setting: if `shop/dev/PORT` changes from `3000` to a password, the tag stays, but the new
// value is treated as sensitive.
import { jsonFields, plainValue } from "../base/json-object.ts";
import { looksLikeSetting } from "./obvious-settings.ts";
import { autoMark } from "./sensitive.ts";

interface MarkedValue {
  readonly name: string;
  /** The mark is absent if the secret has no tag `holdfast:plain`. */
  readonly mark?: string | undefined;
  readonly value?: string | Uint8Array | undefined;
}

/**
 * Returns the mark to pass to `sensitivityOf` for one value. The mark `auto` becomes `true` if the
 * value looks like a setting. In every other case, the mark is returned unchanged.
 */
export function markFor({ name, mark, value }: MarkedValue): string | undefined {
  if (mark !== autoMark || typeof value !== "string") return mark;
  const unwrapped = wrappedValue(name, value) ?? value;
  return looksLikeSetting(baseName(name), unwrapped) ? "true" : mark;
}

/**
 * Returns the value inside a wrapper, or undefined if the text is not a wrapper. A wrapper is a
 * JSON object whose only key is the last part of the secret's name, such as `{"SENTRY_DSN": ""}` in
 * `shop/dev/SENTRY_DSN`. Holdfast stores a variable in this way if its value is empty, or if its
 * name has no capital letter.
 */
export function wrappedValue(secretName: string, text: string): string | undefined {
  const fields = jsonFields(text);
  if (fields?.size !== 1) return undefined;
  const json = fields.get(baseName(secretName));
  return json === undefined ? undefined : plainValue(json);
}

function baseName(secretName: string): string {
  return secretName.replace(/^.*\//, "");
}
