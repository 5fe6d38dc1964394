// `holdfast copy --key`: which secrets hold the chosen keys, and a value with those keys set.
import { canonicalJson, jsonFields, withField } from "../../base/json-object.ts";
import { originsIn } from "../../features/environments/shared/variables.ts";
import { CommandFailure } from "../core/errors.ts";
import { forEachSecret } from "./read-secrets.ts";
import type { Value } from "../../contract/secret-value.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** Keys, and the JSON text of their values. */
export type Fields = ReadonlyMap<string, string>;

/**
 * A key that is a secret's name after the prefix stands for that whole secret. The others are
 * looked up in the remaining secrets, as JSON keys and then as the variables of an environment.
 * Throws for a key that none has.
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
  const read = await forEachSecret(others, async (secret) => {
    const value = (await source.read(secret)).secretString ?? "";
    const variables = originsIn("", { name: secret.suffix, value, mark: undefined });
    return { secret, all: jsonFields(value) ?? new Map<string, string>(), variables };
  });
  const names = new Set([...wanted].filter((key) => !read.some(({ all }) => all.has(key))));
  const parts = read.flatMap(({ secret, all, variables }) => {
    const named = variables.filter(({ name }) => names.has(name));
    if (named.some(({ key }) => key === undefined)) return [secret];
    const isChosen = (key: string): boolean =>
      wanted.has(key) || named.some((each) => each.key === key);
    const fields = new Map([...all].filter(([key]) => isChosen(key)));
    return fields.size > 0 ? [{ ...secret, fields }] : [];
  });
  const known = new Set(read.flatMap(({ variables }) => variables.map(({ name }) => name)));
  const missing = [...names].filter((name) => !known.has(name));
  if (missing.length > 0) {
    throw new CommandFailure(
      "key_not_found",
      `Nothing was changed: ${source.name} has no key ${missing.map((key) => `"${key}"`).join(", ")}`,
      `A key is a top-level key of a JSON secret, or a name after the prefix. ${quotedCommand("diff")} shows those that differ.`,
    );
  }
  return [...whole, ...parts];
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
