// Decides whether a write of variables also defines their folder as an environment. It does unless
// a present reader would notice, and the folder then stays plain until `env create` or `setup`,
// which show what changes. For example, `shop/prod/worker/` stays plain while `shop/prod/` is an
// environment, because a definition would take the worker's variables out of production.
import { codeOf, type ApiClient } from "../../../contract/api-client.ts";
import { pagesOf } from "../../../contract/pages.ts";
import type { BatchEffect } from "../../../generated/public-contract.ts";
import type { LoadedFolder } from "./load.ts";
import { planFirstDefinitions } from "./plan-definition.ts";
import { enclosingFolders, maxDetailed } from "./reach.ts";
import { emptyDefinition, fetchDefinitions, type Change } from "./read-definitions.ts";

/** The write needs none of the calls in this file, so these errors only skip the definition. */
const refusals: readonly unknown[] = [
  "access_denied",
  "definition_invalid",
  "environment_protected",
  "index_rebuilding",
  "replica_read_only",
  "secret_exists",
];

/**
 * Returns the change that gives the folder an empty definition, or undefined if it has one or must
 * stay plain. The change fails if another writer stores one first. `region` takes the write.
 */
export async function planImplicitDefinition(
  client: ApiClient,
  { prefix: home, definition, secrets, isPartial }: LoadedFolder,
  region: string | undefined,
): Promise<Change | undefined> {
  // A definition made here would collide with the one that the primary region may get.
  const hasReplicas = secrets.some(({ primaryRegion = region }) => primaryRegion !== region);
  if (definition !== undefined || home === "" || isPartial || hasReplicas) return undefined;
  try {
    const changes = await planFirstDefinitions(client, new Map([[home, emptyDefinition]]));
    const change = typeof changes === "string" ? undefined : changes[0];
    // A deleted definition would come back with its protection and its syncs.
    if (change?.action !== "create" || (await isNested(client, home))) return undefined;
    if (await isWidelyIncluded(client, home)) return undefined;
    const { effect } = await client.changeSecrets({
      changes: [change],
      dryRun: true,
      withEffect: true,
    });
    return effect && isHarmless(effect, home) ? change : undefined;
  } catch (error) {
    if (!refusals.includes(codeOf(error))) throw error;
    return undefined;
  }
}

/** Returns whether an environment has or includes the folder, or lies inside it. */
async function isNested(client: ApiClient, folder: string): Promise<boolean> {
  for (const outer of enclosingFolders(folder.slice(0, -1))) {
    if ((await fetchDefinitions(client, { source: outer })).size > 0) return true;
    if ((await fetchDefinitions(client, { prefix: outer })).has(outer)) return true;
  }
  return (await fetchDefinitions(client, { prefix: folder })).size > 0;
}

/** For a widely included folder, each write's dry run would take seconds and be incomplete. */
async function isWidelyIncluded(client: ApiClient, source: string): Promise<boolean> {
  let count = 0;
  for await (const page of pagesOf((nextToken) => client.listEnvironments({ source, nextToken }))) {
    count += page.environments.length;
    if (count >= maxDetailed) return true;
  }
  return false;
}

/** An environment that the caller may not see could be one that has the folder. */
function isHarmless(effect: BatchEffect, home: string): boolean {
  const { hiddenEnvironments, omittedEnvironments, uncheckedEnvironments } = effect;
  if ([hiddenEnvironments, omittedEnvironments, uncheckedEnvironments].some(Boolean)) return false;
  return effect.environments.every(
    ({ folders, problems, runProblems, lockedOut, hasUncheckedReaders }) =>
      folders.join() === home &&
      problems.length + runProblems.length + lockedOut.length === 0 &&
      hasUncheckedReaders !== true,
  );
}
