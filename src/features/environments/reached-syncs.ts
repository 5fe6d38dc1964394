// Finds the syncs that will copy a batch's changes of one environment to other platforms.
import { arnSuffix } from "../../base/arn.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { policyAction } from "../../contract/operations.ts";
import { folderResource, mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { isSelected, listSyncs } from "../../core/services/access/sync-records.ts";
import { isMet, unlessDenied, type CallerInState } from "../../core/services/requirements.ts";
import type { ReachedSync } from "../../generated/public-contract.ts";
import { maySeeDefinition } from "./definitions.ts";

const maxNamed = 20;

/** The caller gets only the syncs that ListSyncs would show them. */
export async function findReachedSyncs(
  call: CallerInState,
  folder: string,
  variables: readonly Partial<Record<"name" | "change", string | undefined>>[],
): Promise<readonly ReachedSync[]> {
  const changed = variables.flatMap(({ name, change }) => (change && name) ?? []);
  const removed = variables.flatMap(({ name, change }) =>
    change === "removed" ? (name ?? []) : [],
  );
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
  }));
}

function maySeeSyncs(call: CallerInState, folder: string): boolean {
  if (mayOnFolder(call, "ListSyncs", folder)) return true;
  const toList = { action: policyAction("ListSyncs"), resource: folderResource(call, folder) };
  return isMet(call, [unlessDenied(toList)]) && maySeeDefinition(call, folder);
}
