// Lists the environments that have a definition.
import type { HoldfastClient } from "../../client/client.ts";
import type { Definition } from "../../contract/environment/definition.ts";
import { byStage } from "../../contract/environment/stages.ts";
import { pagesOf } from "../../contract/pages.ts";
import { isEnvironmentName } from "./plain-project.ts";

export const emptyDefinition: Definition = { include: [], uses: [], allow: [] };

/** Those that the caller may describe, by folder. */
export async function definitionsOf(
  client: HoldfastClient,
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

/** The environment names of the folders that are directly in `application`. */
export function namesIn(application: string, folders: Iterable<string>): string[] {
  return Array.from(new Set(folders), (folder) => folder.slice(application.length, -1))
    .filter(isEnvironmentName)
    .sort(byStage);
}
