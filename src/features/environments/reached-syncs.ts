// Finds the syncs that will copy a batch's changes of one environment to other platforms.
import { arnSuffix } from "../../base/arn.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { policyAction } from "../../contract/operations.ts";
import { folderResource, mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { isSelected, listSyncs } from "../../core/services/access/sync-records.ts";
import { isMet, unlessDenied, type CallerInState } from "../../core/services/requirements.ts";
import type { ReachedSync } from "../../generated/public-contract.ts";
import type { Sync } from "../../generated/record-types.ts";
import { maySeeDefinition } from "./definitions.ts";

const maxNamed = 20;

/** The caller gets only the syncs that ListSyncs would show them. */
export async function findReachedSyncs(
  call: CallerInState,
  folder: string,
  variables: readonly Partial<Record<"name" | "change", string | undefined>>[],
): Promise<readonly ReachedSync[]> {
  const changed = variables.flatMap(({ name, change }) => (change && name) ?? []);
  const namesOf = (wanted: string): string[] =>
    variables.flatMap(({ name, change }) => (change === wanted ? (name ?? []) : []));
  const [added, removed] = [namesOf("added"), namesOf("removed")];
  const { view } = call.deps.group;
  const definition = view.secret(definitionName(folder));
  if (definition === undefined || changed.length === 0) return [];
  // The sync of an earlier environment of this name never writes again.
  const reached = (await listSyncs(view, folder)).filter(
    (sync) =>
      sync.folder === folder &&
      sync.definition === arnSuffix(definition.arn) &&
      changed.some((name) => isSelected(sync, name)),
  );
  if (reached.length === 0 || !maySeeSyncs(call, folder)) return [];
  return reached.map((sync) => ({
    name: sync.name,
    destination: sync.destination,
    isStopped: call.deps.extensions.isSyncStopped?.(call.deps, sync) === true,
    deleted: removed.filter((name) => isSelected(sync, name)).slice(0, maxNamed),
    exposed: findCrossings(sync, { added, removed }, "copied"),
    dropped: findCrossings(sync, { added, removed }, "left out"),
  }));
}

/**
 * A sync selects by name, and a rename is one removed and one added variable. If a sync leaves out
 * DB_PASSWORD, a rename to PGPASSWORD would send the value to its destination. Returns the added
 * variables with that fate, if a removed one had the other.
 */
function findCrossings(
  sync: Sync,
  { added, removed }: Readonly<Record<"added" | "removed", readonly string[]>>,
  fate: "copied" | "left out",
): string[] {
  const isAlike = (name: string): boolean => isSelected(sync, name) === (fate === "copied");
  return removed.every(isAlike) ? [] : added.filter(isAlike).slice(0, maxNamed);
}

function maySeeSyncs(call: CallerInState, folder: string): boolean {
  if (mayOnFolder(call, "ListSyncs", folder)) return true;
  const toList = { action: policyAction("ListSyncs"), resource: folderResource(call, folder) };
  return isMet(call, [unlessDenied(toList)]) && maySeeDefinition(call, folder);
}
