// Reads the definitions of environments, through the command line's client or the console's.
import type { OperationMethods } from "../../../generated/public-contract.ts";
import { pagesOf } from "../../../contract/pages.ts";
import type { Definition } from "../../../contract/environment-definition.ts";
import type { LoadedFolder } from "./load.ts";
import type { Variable } from "./variables.ts";

export type EnvironmentClient = Pick<
  OperationMethods,
  "checkPermissions" | "describeSecret" | "getEnvironment" | "listEnvironments" | "listSecretAccess"
>;

export type Change = NonNullable<
  NonNullable<Parameters<OperationMethods["changeSecrets"]>[0]>["changes"]
>[number];

/** A folder whose definition is to change, as it was loaded. */
export interface Subject {
  readonly client: EnvironmentClient;
  readonly home: string;
  readonly definition: Definition | undefined;
  /** The last is `home`. */
  readonly folders: readonly LoadedFolder[];
  readonly variables: ReadonlyMap<string, Variable>;
}

/** Undefined if the call fails with one of the codes. */
export function unless<Result>(
  codes: readonly unknown[],
  call: Promise<Result>,
): Promise<Result | undefined> {
  return call.catch((error: unknown) => {
    if (error instanceof Error && "code" in error && codes.includes(error.code)) return undefined;
    throw error;
  });
}

export const emptyDefinition: Definition = { include: [], uses: [], allow: [] };

/** Those that the caller may describe, by folder. */
export async function definitionsOf(
  client: Pick<EnvironmentClient, "listEnvironments">,
  filter: { readonly prefix?: string | undefined; readonly source?: string },
): Promise<Map<string, Definition>> {
  const found = new Map<string, Definition>();
  const pages = pagesOf((nextToken) => client.listEnvironments({ ...filter, nextToken }));
  for await (const { environments } of pages) {
    for (const { prefix = "", definition = emptyDefinition } of environments) {
      found.set(prefix, definition);
    }
  }
  return found;
}

/** Empty if the caller may not list. */
export async function foldersWith(
  client: EnvironmentClient,
  filter: Parameters<typeof definitionsOf>[1],
): Promise<string[]> {
  return [...((await unless(["access_denied"], definitionsOf(client, filter)))?.keys() ?? [])];
}
