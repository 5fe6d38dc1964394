// `holdfast copy --key`: which secrets hold the chosen keys, and a value with those keys set.
import { canonicalJson, jsonFields, withField } from "../../base/json-object.ts";
import { CommandFailure } from "../core/errors.ts";
import { forEachSecret } from "./read-secrets.ts";
import type { Value } from "../../contract/undo/values.ts";

/** Keys, and the JSON text of their values. */
export type Fields = ReadonlyMap<string, string>;

/**
 * A key that is a secret's name after the prefix stands for that whole secret. The others are
 * looked up in the remaining JSON secrets, which get `fields`. Throws for a key that none has.
 */
export async function withChosenKeys<Secret extends { readonly suffix: string }>(
  secrets: readonly Secret[],
  keys: readonly string[],
  source: { readonly name: string; readonly read: (secret: Secret) => Promise<Value> },
): Promise<(Secret & { readonly fields?: Fields })[]> {
  const isWhole = ({ suffix }: Secret): boolean => suffix !== "" && keys.includes(suffix);
  const whole = secrets.filter(isWhole);
  const wanted = new Set(keys.filter((key) => !whole.some(({ suffix }) => suffix === key)));
  if (wanted.size === 0) return whole;
  const others = secrets.filter((secret) => !isWhole(secret));
  const parts = await forEachSecret(others, async (secret) => {
    const all = jsonFields((await source.read(secret)).secretString ?? "") ?? [];
    return { ...secret, fields: new Map([...all].filter(([key]) => wanted.has(key))) };
  });
  const missing = [...wanted].filter((key) => !parts.some(({ fields }) => fields.has(key)));
  if (missing.length > 0) {
    throw new CommandFailure(
      "key_not_found",
      `Nothing was changed: ${source.name} has no key ${missing.map((key) => `"${key}"`).join(", ")}`,
      'A key is a top-level key of a JSON secret, or a name after the prefix. "holdfast diff" shows those that differ.',
    );
  }
  return [...whole, ...parts.filter(({ fields }) => fields.size > 0)];
}

/** The rest of the object stays as it is written. Undefined unless the value is a JSON object. */
export function withFields({ secretString = "" }: Value, fields: Fields): Value | undefined {
  const before = jsonFields(secretString);
  if (before === undefined) return undefined;
  return {
    secretString: [...fields]
      .filter(([key, json]) => canonicalJson(before.get(key)) !== canonicalJson(json))
      .reduce((text, [key, json]) => withField(text, key, json), secretString),
  };
}
