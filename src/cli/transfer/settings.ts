// `import --plain`: marks the imported keys that are settings, and suggests the obvious ones.
import { jsonFields, plainValue } from "../../base/json-object.ts";
import { looksLikeSetting } from "../../contract/obvious-settings.ts";
import { plainTag, sensitivityOf } from "../../contract/sensitive.ts";
import { UsageError } from "../core/errors.ts";
import { currentOf, type Contents, type Secret } from "./secrets.ts";

/** AWS's limit for a tag's value. */
const maxMarkLength = 256;

/** A key names a key of a JSON value, or the secret that has `prefix` before it. */
export function markSettings(contents: Contents, keys: readonly string[], prefix = ""): void {
  const unmatched = new Set(keys);
  const suggested = new Set<string>();
  for (const [at, secret] of contents.secrets.entries()) {
    const ownKey = secret.name.slice(prefix.length);
    const texts = textsOf(secret, ownKey);
    const marked = keys.filter((key) => key === ownKey || texts.has(key));
    for (const key of marked) unmatched.delete(key);
    const result = withMark(secret, marked.includes(ownKey) ? "true" : markOf(marked, secret));
    contents.secrets[at] = result;
    for (const key of obviousKeys(texts, result)) suggested.add(key);
  }
  if (unmatched.size > 0) {
    throw new UsageError(`--plain names keys that the source lacks: ${[...unmatched].join(", ")}`);
  }
  suggest(contents, [...keys, ...suggested], suggested.size);
}

/** By key. A value that is no JSON object has `ownKey`. */
function textsOf(secret: Secret, ownKey: string): ReadonlyMap<string, string> {
  const value = currentOf(secret)?.value;
  if (typeof value !== "string") return new Map();
  const fields = jsonFields(value);
  if (fields === undefined) return new Map([[ownKey, value]]);
  return new Map(Array.from(fields, ([key, json]) => [key, plainValue(json)]));
}

function obviousKeys(texts: ReadonlyMap<string, string>, { tags }: Secret): readonly string[] {
  const sensitivity = sensitivityOf(tags?.[plainTag]);
  return [...texts]
    .filter(([key, text]) => looksLikeSetting(key, text) && sensitivity(key) === "sensitive")
    .map(([key]) => key);
}

function markOf(keys: readonly string[], { name }: Secret): string {
  const mark = keys.join(" ");
  if (mark.length <= maxMarkLength && keys.every((key) => !/ |^true$/.test(key))) return mark;
  throw new UsageError(
    `The tag ${plainTag} of ${name} holds ${maxMarkLength} characters, and no key that has a space or is called "true". Mark fewer keys, or import one secret a key with --prefix`,
  );
}

function withMark(secret: Secret, mark: string): Secret {
  return mark === "" ? secret : { ...secret, tags: { ...secret.tags, [plainTag]: mark } };
}

/** The option can be pasted into a shell, and fits into a tag. */
function suggest(contents: Contents, keys: readonly string[], newCount: number): void {
  const words = keys.filter((key) => /^\w[\w./-]*$/.test(key)).join(" ");
  const fitting = new RegExp(`^.{1,${maxMarkLength}}(?= |$)`).exec(words)?.[0];
  if (newCount === 0 || fitting === undefined) return;
  contents.report(
    "note",
    "settings",
    `some values look like settings. To keep scans and masking from treating them as secrets, add: --plain ${fitting}`,
  );
}
