// The references between an environment's variables: how one is written, which would break, and
// what becomes of them in a promotion.
import { secretNameIn } from "../../base/arn.ts";
import { jsonFields, plainValue } from "../../base/json-object.ts";
import {
  absoluteId,
  folderOf,
  nameOf,
  parseTemplate,
  ResolveError,
  withReferences,
  type Reference,
} from "../references.ts";
import {
  hasVariables,
  originOf,
  variablesOf,
  wrappedValue,
  type Folder,
  type FolderSecret,
} from "./variables.ts";

/** Throws `ResolveError`. In a JSON object, references are inside its strings. */
function parsedReferences(text: string): Reference[] {
  if (!text.includes("{{")) return [];
  const strings = jsonFields(text) && text.match(/"[^"\\]*(?:\\.[^"\\]*)*"/g)?.map(plainValue);
  return (strings ?? [text]).flatMap((each) =>
    parseTemplate(each, "its value").filter((part) => typeof part !== "string"),
  );
}

/** None if one is malformed. */
export function referencesIn(text: string): readonly Reference[] {
  try {
    return parsedReferences(text);
  } catch (error) {
    if (error instanceof ResolveError) return [];
    throw error;
  }
}

/** Makes `./NAME` refer to the variable NAME also where no secret of the folder has that name. */
export function withVariablesLocated(folders: readonly Folder[]): (text: string) => string {
  const variables = variablesOf(folders);
  const { prefix = "", secrets = [] } = folders.at(-1) ?? {};
  return (text) =>
    withReferences(text, ({ secretId, key }) => {
      const isBare = key === undefined && secretId.startsWith("./");
      const variable = isBare ? variables.get(secretId.slice(2)) : undefined;
      const name = absoluteId(secretId, prefix);
      if (variable === undefined || secrets.some((each) => each.name === name && isLive(each))) {
        return undefined;
      }
      const origin = originOf(variable);
      return variable.prefix === prefix ? `./${origin.slice(prefix.length)}` : origin;
    });
}

function isLive(secret: FolderSecret): boolean {
  return hasVariables(secret) || (secret.isLeased === true && secret.isDeleted !== true);
}

/** Why each variable could not be resolved, as far as the secrets of these folders show it. */
export function brokenReferences(folders: readonly Folder[]): ReadonlyMap<string, string> {
  const all = folders.flatMap(({ secrets }) => secrets.filter(isLive));
  const secrets = new Map(all.map((secret) => [secret.name, secret]));
  const found = new Map<string, string | undefined>();

  const problemIn = (text: string, folder: string): string | undefined =>
    parsedReferences(text)
      .map((each) => problemOf({ ...each, secretId: absoluteId(each.secretId, folder) }))
      .find((problem) => problem !== undefined);

  const follow = (reference: Reference): string | undefined => {
    const { secretId, key, versionId = reference.versionStage } = reference;
    const missing = `it refers to ${nameOf(reference)}, which would not exist`;
    const secret = secrets.get(secretId);
    if (secret === undefined) {
      return folders.some(({ prefix }) => secretId.startsWith(prefix)) ? missing : undefined;
    }
    const { value } = secret;
    if (typeof value !== "string" || versionId !== undefined) return undefined;
    const json = key === undefined ? undefined : jsonFields(value)?.get(key);
    if (key !== undefined && json === undefined) return missing;
    const text = json === undefined ? (wrappedValue(secretId, value) ?? value) : plainValue(json);
    return problemIn(text, folderOf(secretId));
  };

  function problemOf(reference: Reference): string | undefined {
    const name = nameOf(reference);
    if (!found.has(name)) {
      // This is the result for whatever reaches it again before it is done.
      found.set(name, `its references form a cycle through ${name}`);
      try {
        found.set(name, follow(reference));
      } catch (error) {
        if (!(error instanceof ResolveError)) throw error;
        found.set(name, `${error.message.replace("M", "m")}; as text, write {{!holdfast:`);
      }
    }
    return found.get(name);
  }

  const problems = Array.from(variablesOf(folders), ([name, { secret, key }]) => {
    return [name, problemOf({ secretId: secret.name, key })] as const;
  });
  return new Map(problems.filter((entry): entry is [string, string] => entry[1] !== undefined));
}

/** The secrets in `folder` that the text refers to by their full names or ARNs. */
export function referencesInto(text: string, folder: string): readonly string[] {
  const names = referencesIn(text).map(({ secretId }) => secretNameIn(secretId));
  return [...new Set(names.filter((name) => name.startsWith(folder)))];
}

/** With each reference into `folder` made relative, so that a copy refers to its own folder. */
export function withRelativeReferences(text: string, folder: string): string {
  return withReferences(text, ({ secretId, key }) => {
    if (!secretId.startsWith(folder)) return undefined;
    return nameOf({ secretId: `./${secretId.slice(folder.length)}`, key });
  });
}
