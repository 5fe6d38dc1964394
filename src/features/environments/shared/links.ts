// Finds, checks and rewrites the references in an environment's values.
//
// Nothing here calls the server. A client can therefore evaluate a planned state of the folders,
// and learn before it saves that removing DB_HOST would break DB_URL. A reference to a secret that
// the client has not read is assumed to resolve.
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
import { bindingOf, isPinned } from "./binding.ts";
import {
  evaluate,
  Evaluator,
  jsonString,
  missingError,
  UnresolvedError,
  type Need,
  type Stored,
} from "./evaluator.ts";
import {
  hasUnreadVariables,
  isLive,
  lastFolder,
  formatOrigin,
  variablesOf,
  type Content,
  type Folder,
} from "./variables.ts";

/** Returns the references in a value. Throws `ResolveError` if one is malformed. */
function parseReferences(text: string): Reference[] {
  if (!text.includes("{{")) return [];
  // Like the evaluator, parse each string of a JSON object separately.
  const strings = jsonFields(text) && text.match(jsonString)?.map(plainValue);
  return (strings ?? [text]).flatMap((each) =>
    parseTemplate(each, "its value").filter((part) => typeof part !== "string"),
  );
}

/** Returns the references in a value, or an empty list if any of them is malformed. */
export function referencesIn(text: string): readonly Reference[] {
  try {
    return parseReferences(text);
  } catch (error) {
    if (error instanceof ResolveError) return [];
    throw error;
  }
}

/**
 * Returns a function that rewrites references to variables as references to the secrets that hold
 * them. For example, `./DB_HOST` becomes `./db#host` if the folder has no secret `DB_HOST`.
 *
 * An environment with a definition needs no such rewriting, because the evaluator looks up the
 * variable at each read.
 */
export function createVariableLocator(folders: readonly Folder[]): (text: string) => string {
  const { prefix, secrets, definition } = lastFolder(folders);
  if (definition !== undefined) return (text) => text;
  const variables = variablesOf(folders);
  const locate = ({ secretId, key }: Reference): string | undefined => {
    if (key !== undefined || !secretId.startsWith("./")) return undefined;
    const variable = variables.get(secretId.slice("./".length));
    if (variable === undefined) return undefined;
    const name = absoluteId(secretId, prefix);
    if (secrets.some((each) => each.name === name && isLive(each))) return undefined;
    const origin = formatOrigin(variable);
    return variable.prefix === prefix ? `./${origin.slice(prefix.length)}` : origin;
  };
  return (text) => withReferences(text, locate);
}

/**
 * Returns a reference's value, or the error that stops it from resolving. It calls `onNeed` for
 * each secret that it needs. Values are cached, so rendering a value again might not call `onNeed`
 * for the secrets that the value refers to.
 */
type Renderer = (
  reference: Reference,
  onNeed?: (name: string, need: Need) => void,
) => Content | ResolveError;

/**
 * Creates a renderer over the values in `folders`. The renderer calls `supplyUnknown` for a value
 * that may exist but is not at hand: an unread secret, a particular version, or a secret outside
 * the folders.
 */
export function createRenderer(
  folders: readonly Folder[],
  supplyUnknown: (reference: Reference) => Stored,
): Renderer {
  const liveSecrets = folders.flatMap(({ secrets }) => secrets.filter(isLive));
  const secretsByName = new Map(liveSecrets.map((secret) => [secret.name, secret]));
  const hasUnknownVariables = folders.some(({ prefix, secrets }) =>
    secrets.some((each) => hasUnreadVariables(prefix, each)),
  );
  const evaluator = new Evaluator("environment");
  evaluator.binding = bindingOf(folders, variablesOf(folders));
  const hasDefinition = evaluator.binding !== undefined;

  // Returns whether `folders` would contain the secret if it existed. When the server lists an
  // environment with a definition, it leaves out subfolders that are environments themselves. So
  // `shop/prod/worker/KEY` may exist even though the listing of `shop/prod/` lacks it.
  const wouldBeListed = (name: string): boolean =>
    folders.some(({ prefix }) =>
      hasDefinition ? folderOf(name) === prefix : name.startsWith(prefix),
    );

  const supply = ({ reference, chain }: Need): Stored => {
    const secret = secretsByName.get(reference.secretId);
    if (secret?.value !== undefined && !isPinned(reference)) return secret;
    // `./DB_HOST` may mean the key `host` of a secret `db` that has not been read.
    const mayBeUnreadKey = reference.isRelative === true && hasDefinition && hasUnknownVariables;
    const mayExist = secret !== undefined || mayBeUnreadKey || !wouldBeListed(reference.secretId);
    if (mayExist) return supplyUnknown(reference);
    throw missingError(chain, "there is no such secret");
  };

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

/** Maps the name of each variable that is known not to resolve to the reason. */
export function brokenReferences(folders: readonly Folder[]): ReadonlyMap<string, string> {
  const render = createRenderer(folders, ({ secretId }) => ({ name: secretId }));
  const reasons = new Map<string, string>();
  for (const [name, { secret, key }] of variablesOf(folders)) {
    const rendered = render({ secretId: secret.name, key });
    if (rendered instanceof ResolveError) reasons.set(name, forecastOf(rendered));
  }
  return reasons;
}

/** Returns why a variable would not resolve, as a clause that fits into a longer message. */
export function forecastOf(error: Error): string {
  if (error instanceof UnresolvedError) return error.forecast;
  const advice = error instanceof MalformedReference ? "; as text, write {{!holdfast:" : "";
  const clause = error.message.replace(/^[A-Z](?=[a-z]+ )/, (first) => first.toLowerCase());
  return clause + advice;
}

/** Returns the secrets in `folder` to which the text refers by their full names or ARNs. */
export function referencesInto(text: string, folder: string): readonly string[] {
  const names = referencesIn(text).map(({ secretId }) => secretNameIn(secretId));
  return [...new Set(names.filter((name) => name.startsWith(folder)))];
}

/**
 * Makes each reference into `folder` relative: `shop/dev/HOST` becomes `./HOST`. When the text is
 * copied to another environment, it then refers to that environment's HOST. ARNs stay unchanged.
 */
export function withRelativeReferences(text: string, folder: string): string {
  return withReferences(text, ({ secretId, key }) => {
    if (!secretId.startsWith(folder)) return undefined;
    return nameOf({ secretId: `./${secretId.slice(folder.length)}`, key });
  });
}
