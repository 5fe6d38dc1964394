// The two real reads of an environment, and what a set of callers gets from them.
import { isDeepStrictEqual } from "node:util";
import { buildEnvironment, type Variables } from "../../../../../src/cli/run/environment.ts";
import { Listing } from "../../../../../src/cli/run/listing.ts";
import { sourcesOf } from "../../../../../src/cli/run/sources.ts";
import { HoldfastError } from "../../../../../src/client/call-errors.ts";
import type { HoldfastClient } from "../../../../../src/client/client.ts";
import { Resolver } from "../../../../../src/client/resolver.ts";
import { ResolveError } from "../../../../../src/contract/references.ts";
import { foldersIn } from "../../../../../src/features/environments/shared/load.ts";
import { variablesOf } from "../../../../../src/features/environments/shared/variables.ts";

export function unlessRefused(error: unknown): undefined {
  if (!(error instanceof HoldfastError || error instanceof ResolveError)) throw error;
}

/** Does what `holdfast run -e FOLDER` does before it starts the program. */
export async function run(client: HoldfastClient, folder: string) {
  const listing = new Listing(client);
  const resolver = new Resolver(listing, "environment");
  const sources = await sourcesOf({ environment: folder }, []);
  const quiet = { ...sources, inherited: {}, warn: () => undefined };
  const variables = await buildEnvironment(quiet, listing, resolver).catch(unlessRefused);
  if (variables === undefined) return undefined;
  // Each caller has a leased login of its own.
  const text = JSON.stringify(variables).replaceAll(/hf_\w+/g, "hf_user");
  return { variables: JSON.parse(text) as Variables, secrets: resolver.secretIds };
}

/** What a caller gets from each read that serves it the whole environment. */
export type Served = Partial<Record<"GetSecretValue" | "run", Variables>>;

export interface Environment {
  readonly prefixes: readonly string[];
  /** The secrets that a read uses, with the definition. */
  readonly needed: ReadonlySet<string>;
  /** The needed secrets that are neither in its folders nor under a definition's `uses`. */
  readonly undeclared: readonly string[];
  /** Has the name of the secret from which each variable comes. */
  readonly origins: ReadonlyMap<string, string>;
  /** Has `VARIABLE SECRET` for each secret that gives a variable, even if another overrides it. */
  readonly candidates: ReadonlySet<string>;
  /** Has an entry for the administrator and for each caller. */
  readonly served: ReadonlyMap<string, Served>;
}

/**
 * Returns undefined if the folder is no environment, or serves not even the administrator.
 *
 * `run` reads a folder as far as the caller can see it, so it may succeed with only some variables.
 * It serves a caller only if it gives the same as to the administrator.
 */
export async function readEnvironment(
  folder: string,
  administrator: HoldfastClient,
  callers: ReadonlyMap<string, HoldfastClient>,
): Promise<Environment | undefined> {
  const request = { name: folder, view: "sources" };
  const loaded = await administrator.getEnvironment(request).catch(unlessRefused);
  const whole = loaded && (await run(administrator, folder));
  if (!loaded || !whole) return undefined;

  const served = new Map<string, Served>();
  for (const [name, client] of new Map([["administrator", administrator], ...callers])) {
    const secret = await client.getSecretValue({ secretId: folder }).catch(unlessRefused);
    const ran = client === administrator ? whole : await run(client, folder);
    served.set(name, {
      ...(secret && { GetSecretValue: JSON.parse(String(secret.secretString)) as Variables }),
      ...(isDeepStrictEqual(ran?.variables, whole.variables) && { run: whole.variables }),
    });
  }

  const folders = foldersIn(loaded);
  const candidates = folders.flatMap((each) =>
    each.secrets.flatMap((secret) =>
      [...variablesOf([{ ...each, secrets: [secret] }]).keys()].map(
        (variable) => `${variable} ${secret.name}`,
      ),
    ),
  );
  const isDeclared = (name: string): boolean =>
    folders.some((each) => name.startsWith(each.prefix) || each.definition?.uses.includes(name));
  return {
    prefixes: folders.map(({ prefix }) => prefix),
    undeclared: [...whole.secrets].filter((name) => !isDeclared(name)),
    needed: new Set([...whole.secrets, `${folder}.environment`]),
    origins: new Map(Array.from(variablesOf(folders), ([name, { secret }]) => [name, secret.name])),
    candidates: new Set(candidates),
    served,
  };
}

/** Describes each variable that a reader got `before`, and does not get `after`. */
export function findLosses(before?: Environment, after?: Environment): string[] {
  if (before === undefined) return [];
  if (after === undefined) return ["nobody can read it"];
  const losses: string[] = [];
  for (const [reader, reads] of before.served) {
    for (const read of ["GetSecretValue", "run"] as const) {
      const present = after.served.get(reader)?.[read] ?? {};
      const lost = Object.keys(reads[read] ?? {}).filter((name) => !(name in present));
      if (lost.length > 0) losses.push(`${reader} loses ${lost.join(", ")} in ${read}`);
    }
  }
  // A new secret may take a variable over. An overridden one or a new include may not.
  for (const [name, former] of before.origins) {
    const origin = after.origins.get(name) ?? former;
    const isIncluded = before.prefixes.some((each) => origin.startsWith(each));
    if (origin !== former && (before.candidates.has(`${name} ${origin}`) || !isIncluded)) {
      losses.push(`${name} now comes from ${origin}`);
    }
  }
  return losses;
}

/** Leaves out the variables that have been added since `first`, which may be taken back. */
export function withoutAdditions(
  environment: Environment | undefined,
  first: Environment | undefined,
): Environment | undefined {
  if (environment === undefined) return undefined;
  const isOld = ([name]: readonly [string, string]): boolean =>
    environment.origins.get(name) === first?.origins.get(name);
  const served = Array.from(environment.served, ([reader, reads]): [string, Served] => [
    reader,
    Object.fromEntries(
      Object.entries(reads).map(([read, variables]) => [
        read,
        Object.fromEntries(Object.entries(variables).filter(isOld)),
      ]),
    ),
  ]);
  const origins = new Map([...environment.origins].filter(isOld));
  return { ...environment, origins, served: new Map(served) };
}
