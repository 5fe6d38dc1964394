// The stored format of an environment's definition, which docs/reference/formats.md specifies.
//
// The definition of `shop/prod/` is the secret `shop/prod/.environment`. That secret has the tag
// `holdfast:environment` and a JSON value such as this one:
//
//   {"include": ["shared/"], "uses": ["keys/STRIPE"], "allow": ["NODE_OPTIONS"], "offline": "7d"}
//
// The server and its clients use the same parser. It accepts a value as a whole or rejects it, so a
// mistyped or repeated key is never ignored.
import { isObject, jsonIfAny, repeatedKeys } from "../base/json-object.ts";
import { durationMs } from "../base/time-text.ts";
import type { EnvironmentDefinition } from "../generated/public-contract.ts";

export interface Definition extends Omit<EnvironmentDefinition, "offline"> {
  readonly offline?: string | undefined;
}

export const definitionTag = "holdfast:environment";
const definitionBaseName = ".environment";

export function definitionName(folder: string): string {
  return folder + definitionBaseName;
}

/** Returns `shop/prod/` for `shop/prod/.environment`, and undefined for an ordinary name. */
export function definedFolder(name: string): string | undefined {
  return name.endsWith(`/${definitionBaseName}`)
    ? name.slice(0, -definitionBaseName.length)
    : undefined;
}

interface Tagged {
  readonly name?: string | undefined;
  readonly tags?: readonly { readonly key?: string | undefined }[] | undefined;
}

/** Returns whether a secret has both the name and the tag of a definition. */
export function isMarkedAsDefinition({ name, tags = [] }: Tagged): boolean {
  if (name === undefined || definedFolder(name) === undefined) return false;
  return tags.some(({ key }) => key === definitionTag);
}

/**
 * Returns the folders that a definition includes and the secrets that it uses, given the name and
 * value of its secret. Returns undefined if the secret is not a valid definition.
 */
export function definitionSources(name: string, value: unknown): readonly string[] | undefined {
  const folder = definedFolder(name);
  if (folder === undefined || typeof value !== "string") return undefined;
  const parsed = parseDefinition(folder, value);
  return typeof parsed === "string" ? undefined : [...parsed.include, ...parsed.uses];
}

/**
 * Returns whether a secret of this name could define an environment or conflict with one. A name
 * such as `shop/prod/` conflicts because AWS clients read the environment under that same name.
 */
export function concernsDefinition(name: string): boolean {
  return name.endsWith("/") || definedFolder(name) !== undefined;
}

/** Error messages use this text to explain which names a folder may have. */
export const folderRule =
  "a folder has up to 500 letters, digits and characters of /_+=.@!-, and its first part is not empty and does not start with !";

/**
 * These are the rules for each list in a definition. docs/reference/limits.md repeats the limits.
 */
const listRules = {
  include: {
    max: 8,
    form: /^\/?[\w+=.@-][\w/+=.@!-]{0,500}\/$/,
    entries: "folders that end with a slash",
  },
  uses: { max: 100, form: /^[\w/+=.@!-]{1,512}$/, entries: "names of secrets" },
  allow: { max: 100, form: /^[\w.-]{1,256}$/, entries: "names of variables" },
} as const;

const maxOffline = "30d";
const knownKeys = [...Object.keys(listRules), "offline"];

function isOfflinePeriod(value: unknown): boolean {
  if (typeof value !== "string") return false;
  const ms = durationMs(value);
  return ms > 0 && ms <= durationMs(maxOffline);
}

/**
 * Returns the JSON text to store for a definition. Only the keys that are named here are written,
 * so add any new key here as well as to the parser.
 */
export function definitionText({ include, uses, allow, offline }: Partial<Definition>): string {
  const lists = Object.entries({ include, uses, allow });
  const nonEmptyLists = lists.filter(([, list]) => Boolean(list?.length));
  return JSON.stringify({ ...Object.fromEntries(nonEmptyLists), offline });
}

/**
 * Parses the definition of `folder`. If the text is malformed, the result is a string that says
 * why. That string never quotes the text, which is the value of a secret.
 */
export function parseDefinition(folder: string, text: string): Definition | string {
  const content = jsonIfAny(text);
  if (!listRules.include.form.test(folder)) {
    return `its folder does not have a valid name: ${folderRule}`;
  }
  if (!isObject(content)) return "it is not a JSON object";
  const hasRepeatedKey = repeatedKeys(text).next().done !== true;
  if (hasRepeatedKey) return "it has a key twice";
  if (!Object.keys(content).every((key) => knownKeys.includes(key))) {
    return `it has a key other than ${knownKeys.join(", ")}`;
  }
  const definition = { include: [], uses: [], allow: [], ...content } as Definition;
  for (const [key, { max, form, entries }] of Object.entries(listRules)) {
    const list: unknown = Reflect.get(definition, key);
    const isValid =
      Array.isArray(list) &&
      list.length <= max &&
      new Set(list).size === list.length &&
      list.every((each) => typeof each === "string" && form.test(each));
    if (!isValid) return `"${key}" must be a list of at most ${max} different ${entries}`;
  }
  if ("offline" in content && !isOfflinePeriod(content["offline"])) {
    return `"offline" must be a duration such as 12h or 7d, of at most ${maxOffline}`;
  }
  return definition.include.includes(folder) ? "it includes its own folder" : definition;
}
