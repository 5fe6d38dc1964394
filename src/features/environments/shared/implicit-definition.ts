// Decides whether a write of variables also defines their folder as an environment. It does unless
// a present reader would notice, and the folder then stays plain until `env create` or `setup`,
// which show what changes. For example, `shop/prod/worker/` stays plain while `shop/prod/` is an
// environment, because a definition would take the worker's variables out of production.
import { codeOf, type ApiClient } from "../../../contract/api-client.ts";
import type { Definition } from "../../../contract/environment-definition.ts";
import { checkAll } from "../../../contract/permissions.ts";
import type { BatchEffect } from "../../../generated/public-contract.ts";
import type { LoadedFolder } from "./load.ts";
import { planFirstDefinitions } from "./plan-definition.ts";
import { enclosingFolders } from "./reach.ts";
import { emptyDefinition, fetchDefinitions, type Change } from "./read-definitions.ts";
import { hasUnreadVariables, lastFolder, variablesOf } from "./variables.ts";

export interface ImplicitDefinition {
  readonly definition: Definition;
  /** This change stores the definition, and fails if another writer has stored one meanwhile. */
  readonly change: Change;
}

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
 * Plans the definition of the last of `folders`, which includes the others. Returns undefined if
 * it has one, or must stay plain. `region` is the region that takes the write.
 */
export async function planImplicitDefinition(
  client: ApiClient,
  folders: readonly LoadedFolder[],
  region: string | undefined,
): Promise<ImplicitDefinition | undefined> {
  const { prefix: home, definition: stored, secrets } = lastFolder(folders);
  if (stored !== undefined || home === "" || folders.some(({ isPartial }) => isPartial)) {
    return undefined;
  }
  // A definition made here would collide with the one that the primary region may get.
  const hasReplicas = secrets.some(({ primaryRegion = region }) => primaryRegion !== region);
  if (hasReplicas || mayRebind(folders)) return undefined;
  const definition = {
    ...emptyDefinition,
    include: folders.slice(0, -1).map(({ prefix }) => prefix),
  };
  try {
    if (!(await mayRead(client, definition.include))) return undefined;
    const changes = await planFirstDefinitions(client, new Map([[home, definition]]));
    const change = typeof changes === "string" ? undefined : changes[0];
    // A deleted definition would come back with its protection and its syncs.
    if (change?.action !== "create" || (await isNested(client, folders))) return undefined;
    const { effect } = await client.changeSecrets({
      changes: [change],
      dryRun: true,
      withEffect: true,
    });
    return effect && isHarmless(effect, home) ? { definition, change } : undefined;
  } catch (error) {
    if (!refusals.includes(codeOf(error))) throw error;
    return undefined;
  }
}

/**
 * With a definition, `./HOST` in an inherited value follows an override of HOST, and without one it
 * does not. Only the values could tell whether that matters, so any override counts.
 */
function mayRebind(folders: readonly LoadedFolder[]): boolean {
  if (folders.length === 1) return false;
  const hasOverride = [...variablesOf(folders).values()].some(({ prefix, covered }) =>
    covered.some((each) => each.prefix !== prefix),
  );
  const hasUnknownNames = folders.some(({ prefix, secrets }) =>
    secrets.some((each) => hasUnreadVariables(prefix, each)),
  );
  return hasOverride || hasUnknownNames;
}

/** Checks first, because a denied call is audited and could raise an alarm. */
async function mayRead(client: ApiClient, folders: readonly string[]): Promise<boolean> {
  const checks = folders.map((folder) => ({
    action: "secretsmanager:GetSecretValue",
    resource: `${folder}NEW_VARIABLE`,
  }));
  return !(await checkAll(client, checks)).includes(false);
}

/** Returns whether an environment has or includes the last folder, or lies in any of `folders`. */
async function isNested(client: ApiClient, folders: readonly LoadedFolder[]): Promise<boolean> {
  for (const outer of enclosingFolders(lastFolder(folders).prefix.slice(0, -1))) {
    if ((await fetchDefinitions(client, { source: outer })).size > 0) return true;
    if ((await fetchDefinitions(client, { prefix: outer })).has(outer)) return true;
  }
  for (const { prefix } of folders) {
    const inside = await fetchDefinitions(client, { prefix });
    if ([...inside.keys()].some((each) => each !== prefix)) return true;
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
