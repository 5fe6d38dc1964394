// The variables that `holdfast run` takes from an environment, from --from and from --from-prefix.
import type { Resolver } from "../../client/resolver.ts";
import {
  bindingOf,
  mayReferOutside,
  winnersOf,
} from "../../features/environments/shared/binding.ts";
import {
  hasVariables,
  identifier,
  isNamedByValue,
  formatOrigin,
  originsIn,
  variablesOf,
  type Folder,
  type FolderSecret,
  type Variable,
} from "../../features/environments/shared/variables.ts";
import { nameOf, ResolveError, type Reference } from "../../contract/references.ts";
import { partialListNotice, siblingWarning, warningOf } from "../core/partial-list.ts";
import type { Listing } from "./listing.ts";
import type { Environment } from "./project.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export interface ListingDeps {
  readonly listing: Listing;
  readonly resolver: Resolver;
  readonly warn: (warning: string) => void;
}

const coveringRisk =
  " The program may get an earlier folder's value in place of one that you cannot see.";

export const setupAdvice = `To have environments inherit instead, convert the project with ${quotedCommand("setup", "APPLICATION")}.`;

export async function environmentVariables(
  environment: Environment,
  reader: ListingDeps,
): Promise<ReadonlyMap<string, Variable>> {
  const { listing, resolver, warn } = reader;
  const loaded = await listing.load(environment);
  if (listing.tokenWarning !== undefined) warn(listing.tokenWarning);
  const isDefined = loaded.at(-1)?.definition !== undefined;
  const folders: Folder[] = [];
  for (const [at, folder] of loaded.entries()) {
    const [{ prefix }, warning] = [folder, warningOf(folder.notice)];
    warnOfLeased(folder.secrets, reader);
    const listed = isDefined
      ? folder.secrets
      : await stillListed(folder, reader, { warning, risk: at === 0 ? "" : coveringRisk });
    // Through the resolver, which with --watch may keep a newer version than the loaded one.
    const secrets = listed.map(async (secret) => {
      if (!hasVariables(secret) || !isNamedByValue(prefix, secret)) return secret;
      return { ...secret, value: (await resolver.content({ secretId: secret.name })).value };
    });
    folders.push({ ...folder, secrets: await Promise.all(secrets) });
  }
  const variables = variablesOf(folders);
  if (!isDefined) requireVariables(folders, reader);
  else if (variables.size === 0) warn(`${noVariables(environment.folders)}.`);
  resolveIn(folders, variables, reader);
  return variables;
}

function noVariables(folders: readonly string[]): string {
  const importing = quotedCommand("import", "FILE", { environment: folders.at(-1) });
  return `There is no variable in ${folders.join(" or ")} yet. Add some with ${importing}, "set" or "promote"`;
}

function requireVariables(folders: readonly Folder[], { warn }: ListingDeps): void {
  const empty = folders.filter(({ secrets }) => secrets.length === 0).map(({ prefix }) => prefix);
  if (empty.length === folders.length) throw new ResolveError(noVariables(empty));
  const shared = empty.find((prefix) => prefix !== folders.at(-1)?.prefix);
  if (shared !== undefined) throw new ResolveError(emptyShared(shared));
  if (empty.length > 0) warn(`There is no variable in ${empty.join(" or ")}.`);
}

/**
 * Makes the resolver read `./` as this environment does. It names each secret outside that a value
 * leads to, because the value's author chose it and the caller's rights read it.
 */
export function resolveIn(
  folders: readonly Folder[],
  variables: ReadonlyMap<string, Variable>,
  { resolver, warn }: Omit<ListingDeps, "listing">,
): void {
  const { prefix, definition } = folders.at(-1) ?? {};
  const members = new Set(folders.flatMap(({ secrets }) => secrets.map(({ name }) => name)));
  const reached = new Set(members);
  resolver.evaluator.binding = bindingOf(folders, variables);
  const winners = definition ? undefined : winnersOf(variables);
  resolver.onFollowed = (name, from, key) => {
    const origin = nameOf({ secretId: name, key });
    const winner = winners?.get(origin) ?? winners?.get(name);
    if (winner !== undefined && winner.secret.name !== from) {
      const user = [...variables.values()].find(
        (each) =>
          each.secret.name === from &&
          (each.key === undefined || String(each.value).includes(origin)),
      );
      warn(
        `${user?.name ?? from} is built from ${origin}, although ${formatOrigin(winner)} overrides that. ${setupAdvice}`,
      );
    }
    if (!reached.has(from) || members.has(name)) return;
    reached.add(name);
    const isInside = !definition && folders.some((folder) => name.startsWith(folder.prefix));
    if (isInside || mayReferOutside(folders, name, from)) return;
    const remedy = ` Other clients cannot read it until you run ${quotedCommand("env update", prefix, { use: name })}.`;
    warn(`${from} refers to ${name}, which is outside the environment.${definition ? remedy : ""}`);
  };
}

export function emptyShared(prefix: string): string {
  return `The shared folder ${prefix} has no variable in this region: replicate it if another region has it, and otherwise add a variable or remove it from the project file`;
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
      throw new ResolveError(`No secret with a value has the prefix "${prefix}"`);
    }
    const sibling = siblingWarning(prefix, names);
    if (sibling !== undefined) warn(sibling);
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
    const secret = await resolver.content(reference);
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

async function secretsWithPrefix(prefix: string, reader: ListingDeps): Promise<FolderSecret[]> {
  const { listing } = reader;
  const isFirst = listing.known(prefix).length === 0;
  const secrets = await listing.list(prefix);
  warnOfLeased(secrets, reader);
  const isInDoubt = isFirst || !secrets.some(hasVariables);
  const warning = isInDoubt
    ? warningOf(await partialListNotice(listing.client, prefix))
    : undefined;
  return stillListed({ prefix, secrets }, reader, { warning, risk: "" });
}

/** Reading a leased secret creates a database user, and limits how long the program can run. */
function warnOfLeased(secrets: readonly FolderSecret[], { warn }: ListingDeps): void {
  for (const { name } of secrets.filter(({ isLeased }) => isLeased)) {
    warn(`A prefix does not include the leased secret ${name}. Only --from or --env reads it.`);
  }
}

/** Throws `ResolveError` if the caller sees none of the secrets that there may be. */
async function stillListed(
  { prefix, secrets: listed }: Folder,
  { listing, resolver, warn }: ListingDeps,
  { warning, risk }: { readonly warning: string | undefined; readonly risk: string },
): Promise<FolderSecret[]> {
  await listing.dropMissing(prefix, listed, resolver);
  const secrets = listing.known(prefix);
  if (warning !== undefined && secrets.length === 0) throw new ResolveError(warning);
  if (warning !== undefined) warn(warning + risk);
  return secrets;
}
