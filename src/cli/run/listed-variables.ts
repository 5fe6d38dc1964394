// The variables that `holdfast run` takes from an environment, from --from and from --from-prefix.
import type { Resolver } from "../../client/resolver.ts";
import { describeMissingFolders } from "../../features/environments/shared/delivery.ts";
import {
  hasVariables,
  identifier,
  hasUnreadVariables,
  originsIn,
  variablesOf,
  type Folder,
  type FolderSecret,
  type Variable,
} from "../../features/environments/shared/variables.ts";
import { ResolveError, type Reference } from "../../contract/references.ts";
import { prefixAdvice } from "../../contract/name-prefix.ts";
import { partialListNotice, warningOf } from "../core/partial-list.ts";
import type { ListedFolder, Listing } from "./listing.ts";
import type { Environment } from "./project.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export interface ListingDeps {
  readonly listing: Listing;
  readonly resolver: Resolver;
  readonly warn: (warning: string) => void;
}

export const setupAdvice = `To have environments inherit instead, convert the project with ${quotedCommand("setup", "APPLICATION")}.`;

/** Throws `ResolveError` if the server's read would not deliver the whole environment. */
export async function environmentVariables(
  environment: Environment,
  reader: ListingDeps,
): Promise<ReadonlyMap<string, Variable>> {
  const { listing, resolver, warn } = reader;
  const loaded = await listing.load(environment);
  if (listing.tokenWarning !== undefined) warn(listing.tokenWarning);
  const [gap] = findGaps(loaded, environment);
  if (gap !== undefined) throw new ResolveError(gap);
  const folders: Folder[] = [];
  for (const folder of loaded) {
    warnOfLeased(folder.secrets, reader);
    // Without a definition, the server leaves out a value that the caller may not read. Reading it
    // gives the denial.
    const secrets: FolderSecret[] = [];
    for (const each of folder.secrets) {
      const isUnread = hasUnreadVariables(folder.prefix, each);
      const { value } = isUnread ? await resolver.content({ secretId: each.name }) : each;
      secrets.push(isUnread ? { ...each, value } : each);
    }
    folders.push({ ...folder, secrets });
  }
  const variables = variablesOf(folders);
  if (variables.size === 0 && folders.at(-1)?.definition === undefined) {
    throw noVariables(environment);
  }
  resolver.enter(folders, variables);
  return variables;
}

/** Says why the folders may lack variables: the caller sees only a part, or one is missing. */
export function findGaps(
  folders: readonly ListedFolder[],
  { needs }: Environment,
): readonly string[] {
  const partial = folders.flatMap(({ notice }) => warningOf(notice) ?? []);
  // The server loads the values of a defined environment only if no folder is missing.
  if (folders.at(-1)?.definition !== undefined && needs !== undefined) return partial;
  const hasValues = ({ isPartial, secrets }: ListedFolder): boolean =>
    isPartial || secrets.some(hasVariables);
  return [...partial, ...describeMissingFolders(folders, hasValues).map((each) => `${each}.`)];
}

export function noVariables(environment: Environment | undefined): ResolveError {
  if (environment === undefined) {
    return new ResolveError(
      "Nothing was started, because the sources that you named have no variable. Check them, or name an environment with -e",
    );
  }
  const { folders } = environment;
  const importing = quotedCommand("import", "FILE", { environment: folders.at(-1) });
  return new ResolveError(
    `There is no variable in ${folders.join(" or ")} yet. Add some with ${importing}, "set" or "promote"`,
  );
}

export interface KeyVariable {
  readonly name: string;
  readonly reference: Reference;
  /** The prefix that found its secret. Empty for --from. */
  readonly prefix: string;
}

/** By the rule of --from and --from-prefix. */
export async function keyVariables(
  named: readonly Reference[],
  prefixes: readonly string[],
  reader: ListingDeps,
): Promise<readonly KeyVariable[]> {
  const { resolver, warn } = reader;
  const secrets = named.map((reference) => ({ reference, prefix: "" }));
  for (const prefix of prefixes) {
    const names = (await secretsWithPrefix(prefix, reader)).map(({ name }) => name);
    if (names.length === 0) {
      throw new ResolveError(`No secret with a value has the prefix "${prefix}". ${prefixAdvice}`);
    }
    secrets.push(...names.map((secretId) => ({ reference: { secretId }, prefix })));
  }
  // A named key is read only if its variable is rendered.
  resolver.prefetch(
    secrets.map(({ reference }) => reference).filter(({ key }) => key === undefined),
  );
  const variables: KeyVariable[] = [];
  for (const { reference, prefix } of secrets) {
    if (reference.key !== undefined) {
      variables.push({ name: identifier(reference.key), reference, prefix });
      continue;
    }
    const secret = { mark: undefined, ...(await resolver.content(reference)) };
    const sources = originsIn(prefix, secret, "keys");
    const surprise = surpriseIn(prefix, secret, sources[0]?.key);
    if (surprise !== undefined) warn(surprise);
    for (const { name, key } of sources) {
      variables.push({ name, reference: { ...reference, key }, prefix });
    }
  }
  return variables;
}

function surpriseIn(prefix: string, secret: FolderSecret, key?: string): string | undefined {
  const { name, value } = secret;
  if (typeof value !== "string" || !/^\s*\{\s*["']/.test(value)) return undefined;
  if (key === undefined) {
    return `${name} looks like a JSON object but is not valid JSON, so all of it goes into one variable.`;
  }
  const word = name.slice(prefix.length);
  if (prefix === "" || !/^[A-Z][A-Z\d_]*$/.test(word) || key === word) return undefined;
  return `${name} is split into its keys, so ${word} is not set. To keep it whole, use -e ${prefix} or ${quotedCommand("setup")}.`;
}

/** Throws `ResolveError` if the caller sees none of the secrets that there may be. */
async function secretsWithPrefix(prefix: string, reader: ListingDeps): Promise<FolderSecret[]> {
  const { listing, resolver, warn } = reader;
  const isFirst = listing.known(prefix).length === 0;
  const secrets = await listing.list(prefix);
  warnOfLeased(secrets, reader);
  const isInDoubt = isFirst || !secrets.some(hasVariables);
  const warning = isInDoubt
    ? warningOf(await partialListNotice(listing.client, prefix))
    : undefined;
  await listing.dropMissing(prefix, secrets, resolver);
  const known = listing.known(prefix);
  if (warning !== undefined && known.length === 0) throw new ResolveError(warning);
  if (warning !== undefined) warn(warning);
  return known;
}

/** Reading a leased secret creates a database user, and limits how long the program can run. */
function warnOfLeased(secrets: readonly FolderSecret[], { warn }: ListingDeps): void {
  for (const { name } of secrets.filter(({ isLeased }) => isLeased)) {
    warn(`A prefix does not include the leased secret ${name}. Only --from or --env reads it.`);
  }
}
