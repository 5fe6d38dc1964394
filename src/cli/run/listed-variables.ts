// The variables that `holdfast run` takes from an environment, from --from and from --from-prefix.
import type { Resolver } from "../../client/resolver.ts";
import {
  identifier,
  isNamedByValue,
  originOf,
  sourcesIn,
  variablesOf,
  type Folder,
  type FolderSecret,
  type Variable,
} from "../../contract/environment/variables.ts";
import { ResolveError, type Reference, type Template } from "../../contract/references.ts";
import { partialListWarning, siblingWarning } from "../core/partial-list.ts";
import type { Listing } from "./listing.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";

export interface Reader {
  readonly listing: Listing;
  readonly resolver: Resolver;
  readonly warn: (warning: string) => void;
}

export const coveringRisk =
  " The program may get an earlier folder's value in place of one that you cannot see.";

/** Reads only the secrets whose names do not say which variables they hold. */
export async function environmentVariables(
  prefixes: readonly string[],
  reader: Reader,
): Promise<ReadonlyMap<string, Variable>> {
  const folders: Folder[] = [];
  for (const [at, prefix] of prefixes.entries()) {
    const listed = await secretsWithPrefix(prefix, reader, at === 0 ? "" : coveringRisk);
    const secrets = await Promise.all(
      listed.map(async (secret) => {
        if (!isNamedByValue(prefix, secret)) return secret;
        return {
          ...secret,
          value: (await reader.resolver.content({ secretId: secret.name })).value,
        };
      }),
    );
    folders.push({ prefix, secrets });
  }
  const empty = folders.filter(({ secrets }) => secrets.length === 0).map(({ prefix }) => prefix);
  const message = `There is no variable in ${empty.join(" or ")}`;
  if (empty.length > 0 && empty.length === prefixes.length) {
    throw new ResolveError(
      `${message} yet. Add some with ${quotedCommand("import")}, "set" or "promote"`,
    );
  }
  const shared = empty.find((prefix) => prefix !== prefixes.at(-1));
  if (shared !== undefined) throw new ResolveError(emptyShared(shared));
  if (empty.length > 0) reader.warn(`${message}.`);
  return variablesOf(folders);
}

export function emptyShared(prefix: string): string {
  return `The shared folder ${prefix} has no variable in this region: replicate it if another region has it, and otherwise add a variable or remove it from the project file`;
}

/** Throws `ResolveError` for a variable that two secrets claim. */
export function referenceTo(variable: Variable): Reference {
  const { name, secret, key, rivals, prefix } = variable;
  if (rivals.length === 0) return { secretId: secret.name, key };
  const origins = [...rivals, variable].map(originOf).join(" and ");
  const choice = `${name}={{holdfast:./${originOf(variable).slice(prefix.length)}}}`;
  throw new ResolveError(
    `${origins} would each set ${name}. Choose one, for example with: ${commandLine("set", choice, { environment: prefix })}`,
  );
}

/** The values that are built from the variable get `value` in its place. */
export function overrideSources(variable: Variable, value: Template, resolver: Resolver): void {
  for (const { secret, key, prefix } of [variable, ...variable.covered]) {
    // Another secret of the same folder only shares the name, whereas a shared one is replaced.
    const isSame = prefix !== variable.prefix || secret === variable.secret;
    if (isSame && variable.rivals.length === 0) {
      resolver.override([{ secretId: secret.name, key }], value);
    }
  }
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
  prefixes: readonly { readonly prefix: string; readonly risk: string }[],
  reader: Reader,
): Promise<readonly KeyVariable[]> {
  const { resolver, warn } = reader;
  const secrets = named.map((reference) => ({ reference, prefix: "" }));
  for (const { prefix, risk } of prefixes) {
    const names = (await secretsWithPrefix(prefix, reader, risk)).map(({ name }) => name);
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
    const sources = sourcesIn(prefix, secret, "keys");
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
async function secretsWithPrefix(
  prefix: string,
  { listing, resolver, warn }: Reader,
  risk: string,
): Promise<FolderSecret[]> {
  const isFirst = listing.known(prefix).length === 0;
  const listed = await listing.list(prefix);
  // Reading a leased secret creates a database user, and limits how long the program can run.
  for (const { name } of listed.filter(({ isLeased }) => isLeased)) {
    warn(`A prefix does not include the leased secret ${name}. Only --from or --env reads it.`);
  }
  await listing.dropMissing(prefix, listed, resolver);
  const secrets = listing.known(prefix);
  const isInDoubt = isFirst || secrets.length === 0;
  const partial = isInDoubt ? await partialListWarning(listing.client, prefix) : undefined;
  if (partial !== undefined && secrets.length === 0) throw new ResolveError(partial);
  if (partial !== undefined) warn(partial + risk);
  return secrets;
}
