// The definition of an environment, as the value of its secret. docs/reference/formats.md has it.
import { isObject, jsonIfAny, repeatedKeys } from "../base/json-object.ts";
import { durationMs } from "../base/time-text.ts";
import type { EnvironmentDefinition } from "../generated/public-contract.ts";

export interface Definition extends Omit<EnvironmentDefinition, "offline"> {
  readonly offline?: string | undefined;
}

export const definitionTag = "holdfast:environment";
const lastPart = ".environment";

export function definitionName(folder: string): string {
  return folder + lastPart;
}

/** The folder that a secret of this name could define. */
export function definedFolder(name: string): string | undefined {
  return name.endsWith(`/${lastPart}`) ? name.slice(0, -lastPart.length) : undefined;
}

interface Tagged {
  readonly name?: string | undefined;
  readonly tags?: readonly { readonly key?: string | undefined }[] | undefined;
}

/** Whether a secret has the name and the tag of a definition. */
export function isMarkedAsDefinition({ name = "", tags = [] }: Tagged): boolean {
  return definedFolder(name) !== undefined && tags.some(({ key }) => key === definitionTag);
}

/** What a secret of this name and value includes and uses. Undefined if it can define nothing. */
export function sourcesIn(name: string, value: unknown): readonly string[] | undefined {
  const folder = definedFolder(name);
  if (folder === undefined || typeof value !== "string") return undefined;
  const parsed = parseDefinition(folder, value);
  return typeof parsed === "string" ? undefined : [...parsed.include, ...parsed.uses];
}

/** Whether a secret of this name could be a definition, or hide an environment. */
export function concernsDefinition(name: string): boolean {
  return name.endsWith("/") || definedFolder(name) !== undefined;
}

export const folderRule =
  "a folder has up to 500 letters, digits and characters of /_+=.@!-, and its first part is not empty and does not start with !";

/** The feature that a node needs to parse a definition, given its folder and its sources. */
export function featureOf(names: readonly string[]): "environments" | "leadingSlash" {
  return names.some((name) => /^\/.*\/$/.test(name)) ? "leadingSlash" : "environments";
}

/** Listed in docs/reference/limits.md. */
const lists = {
  include: {
    max: 8,
    form: /^\/?[\w+=.@-][\w/+=.@!-]{0,500}\/$/,
    of: "folders that end with a slash",
  },
  uses: { max: 100, form: /^[\w/+=.@!-]{1,512}$/, of: "names of secrets" },
  allow: { max: 100, form: /^[\w.-]{1,256}$/, of: "names of variables" },
} as const;

const maxOffline = "30d";
const keys = [...Object.keys(lists), "offline"];

function isOfflinePeriod(value: unknown): boolean {
  const ms = typeof value === "string" ? durationMs(value) : NaN;
  return ms > 0 && ms <= durationMs(maxOffline);
}

export function definitionText({ include, uses, allow, offline }: Partial<Definition>): string {
  const fields = Object.entries({ include, uses, allow }).filter(([, list]) =>
    Boolean(list?.length),
  );
  return JSON.stringify({ ...Object.fromEntries(fields), offline });
}

/** Returns why it is malformed instead, without quoting it. */
export function parseDefinition(folder: string, text: string): Definition | string {
  const content = jsonIfAny(text);
  if (!lists.include.form.test(folder)) {
    return `its folder does not have a valid name: ${folderRule}`;
  }
  if (!isObject(content)) return "it is not a JSON object";
  if (repeatedKeys(text).next().done !== true) return "it has a key twice";
  if (!Object.keys(content).every((key) => keys.includes(key))) {
    return `it has a key other than ${keys.join(", ")}`;
  }
  const definition = { include: [], uses: [], allow: [], ...content } as Definition;
  for (const [key, { max, form, of }] of Object.entries(lists)) {
    const list: unknown = Reflect.get(definition, key);
    const isValid =
      Array.isArray(list) &&
      list.length <= max &&
      new Set(list).size === list.length &&
      list.every((each) => typeof each === "string" && form.test(each));
    if (!isValid) return `"${key}" must be a list of at most ${max} different ${of}`;
  }
  if ("offline" in content && !isOfflinePeriod(content["offline"])) {
    return `"offline" must be a duration such as 12h or 7d, of at most ${maxOffline}`;
  }
  return definition.include.includes(folder) ? "it includes its own folder" : definition;
}
