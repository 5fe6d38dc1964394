// Reads the definitions of environments, through the command line's client or the console's.
import type { OperationMethods } from "../../../generated/public-contract.ts";
import { pagesOf } from "../../../contract/pages.ts";
import type { Definition } from "../../../contract/environment-definition.ts";
import type { LoadedFolder } from "./load.ts";
import type { Variable } from "./variables.ts";
import { assert } from "../../../base/assert.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

/** Describes one change of a ChangeSecrets request. */
export type Change = NonNullable<
  NonNullable<Parameters<OperationMethods["changeSecrets"]>[0]>["changes"]
>[number];

/** Holds the loaded state of the folder `home`, whose definition is about to change. */
export interface DefinitionSubject {
  readonly client: ApiClient;
  readonly home: string;
  readonly definition: Definition | undefined;
  /** The included folders come first, and `home` is last. */
  readonly folders: readonly LoadedFolder[];
  readonly variables: ReadonlyMap<string, Variable>;
}

/** Returns the result of a call, or undefined if the call fails with one of the error codes. */
export function ignoreErrorCodes<Result>(
  codes: readonly unknown[],
  call: Promise<Result>,
): Promise<Result | undefined> {
  return call.catch((error: unknown) => {
    if (error instanceof Error && "code" in error && codes.includes(error.code)) return undefined;
    throw error;
  });
}

export const emptyDefinition: Definition = { include: [], uses: [], allow: [] };

interface DefinitionFilter {
  /** Selects the environments whose folders start with this prefix. */
  readonly prefix?: string | undefined;
  /** Selects the environments that include this folder or use this secret. */
  readonly source?: string;
}

interface DefinedEnvironment {
  readonly definition: Definition;
  readonly isProtected: boolean;
  readonly reviewEndDate: number | undefined;
  readonly lastReadDate: number | undefined;
}

/** Returns the matching environments whose definitions the caller may describe, by folder. */
export async function fetchEnvironments(
  client: Pick<ApiClient, "listEnvironments">,
  filter: DefinitionFilter,
): Promise<Map<string, DefinedEnvironment>> {
  const found = new Map<string, DefinedEnvironment>();
  const pages = pagesOf((nextToken) => client.listEnvironments({ ...filter, nextToken }));
  for await (const { environments } of pages) {
    for (const each of environments) {
      const { prefix, definition = emptyDefinition, isProtected = false, lastReadDate } = each;
      assert(prefix !== undefined, "a listed environment has a folder");
      found.set(prefix, {
        definition,
        isProtected,
        lastReadDate,
        reviewEndDate: each.reviewEndDate,
      });
    }
  }
  return found;
}

export async function fetchDefinitions(
  client: Pick<ApiClient, "listEnvironments">,
  filter: DefinitionFilter,
): Promise<Map<string, Definition>> {
  const found = await fetchEnvironments(client, filter);
  return new Map(Array.from(found, ([folder, { definition }]) => [folder, definition]));
}

/** Returns the folders of the matching environments, or none if the caller may not list them. */
export async function findEnvironmentFolders(
  client: ApiClient,
  filter: DefinitionFilter,
): Promise<string[]> {
  const definitions = await ignoreErrorCodes(["access_denied"], fetchDefinitions(client, filter));
  return definitions === undefined ? [] : [...definitions.keys()];
}
