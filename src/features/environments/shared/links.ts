// The references between an environment's variables: how one is written, which would break, and
// what becomes of them in a promotion.
import { secretNameIn } from "../../../base/arn.ts";
import { jsonFields, plainValue } from "../../../base/json-object.ts";
import {
  absoluteId,
  folderOf,
  MalformedReference,
  nameOf,
  parseTemplate,
  ResolveError,
  withReferences,
  type Reference,
} from "../../../contract/references.ts";
import { bindingOf } from "./binding.ts";
import {
  evaluate,
  Evaluator,
  missingError,
  UnresolvedError,
  type Need,
  type Stored,
} from "./evaluator.ts";
import { isClosed, isLive, originOf, variablesOf, type Content, type Folder } from "./variables.ts";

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
  const { prefix = "", secrets = [], definition } = folders.at(-1) ?? {};
  // With a definition, the evaluator does that at each read.
  if (definition !== undefined) return (text) => text;
  const variables = variablesOf(folders);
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

/**
 * Gives a reference's value or error, and reports the secrets that it needs. `unknown` stands in
 * for one that is outside or unread.
 */
export function rendererOf(
  folders: readonly Folder[],
  unknown: (reference: Reference) => Stored,
): (reference: Reference, onNeed?: (name: string, need: Need) => void) => Content | ResolveError {
  const all = folders.flatMap(({ secrets }) => secrets.filter(isLive));
  const secrets = new Map(all.map((secret) => [secret.name, secret]));
  const hasUnread = folders.some(({ prefix, secrets: own }) =>
    own.some((each) => isClosed(prefix, each)),
  );
  const supply = ({ reference, chain }: Need): Stored => {
    const { secretId, versionId = reference.versionStage } = reference;
    const secret = secrets.get(secretId);
    if (secret?.value !== undefined && versionId === undefined) return secret;
    const mayBeKey = reference.isRelative === true && evaluator.binding !== undefined && hasUnread;
    if (secret !== undefined || mayBeKey || !isInside(secretId)) return unknown(reference);
    throw missingError(chain, "there is no such secret");
  };
  const [variables, evaluator] = [variablesOf(folders), new Evaluator("environment")];
  evaluator.binding = bindingOf(folders, variables);
  // With a definition, a folder inside may be an environment of its own.
  const isInside = (name: string): boolean =>
    folders.some(({ prefix }) =>
      evaluator.binding ? folderOf(name) === prefix : name.startsWith(prefix),
    );
  return (reference, onNeed) => {
    try {
      return evaluate(evaluator.render([reference]), (need) => {
        onNeed?.(need.reference.secretId, need);
        return supply(need);
      });
    } catch (error) {
      if (error instanceof ResolveError) return error;
      throw error;
    }
  };
}

/** Why each variable could not be resolved, as far as the secrets of these folders show it. */
export function brokenReferences(folders: readonly Folder[]): ReadonlyMap<string, string> {
  const render = rendererOf(folders, ({ secretId }) => ({ name: secretId }));
  return new Map(
    [...variablesOf(folders)].flatMap(([name, { secret, key }]) => {
      const outcome = render({ secretId: secret.name, key });
      return outcome instanceof ResolveError ? [[name, forecastOf(outcome)]] : [];
    }),
  );
}

/** Why a variable would not resolve, as a part of a sentence. */
export function forecastOf(error: Error): string {
  if (error instanceof UnresolvedError) return error.forecast;
  const advice = error instanceof MalformedReference ? "; as text, write {{!holdfast:" : "";
  return error.message.replace(/^[A-Z](?=[a-z]+ )/, (first) => first.toLowerCase()) + advice;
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
