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
import { Outline } from "./outline.ts";
import type { PlannedBatch, State } from "./planned-batch.ts";
import { isProblem } from "./problems.ts";
import type { Target } from "./snapshot.ts";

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
  const added = namesOf("added");
  const removed = namesOf("removed");
  if (changed.length === 0) return [];
  const reached = (await listSyncs(call.deps.group.view, folder)).filter(
    (sync) =>
      sync.folder === folder &&
      isOfPresentEnvironment(call, sync) &&
      changed.some((name) => isSelected(sync, name)),
  );
  if (reached.length === 0 || !maySeeSyncs(call, folder)) return [];
  return reached.map((sync) => ({
    name: sync.name,
    destination: sync.destination,
    isStopped: call.deps.extensions.isSyncStopped?.(call.deps, sync) === true,
    deleted: removed.filter((name) => isSelected(sync, name)).slice(0, maxNamed),
    ...findCrossings(sync, { added, removed }),
  }));
}

/**
 * A sync selects by name, and a rename is one removed and one added variable. If a sync leaves out
 * DB_PASSWORD, a rename to PGPASSWORD would send the value to its destination. So a crossing is an
 * added variable that the sync treats differently from a removed one.
 */
function findCrossings(
  sync: Sync,
  { added, removed }: Readonly<Record<"added" | "removed", readonly string[]>>,
): Pick<ReachedSync, "exposed" | "dropped"> {
  const isCopied = (name: string): boolean => isSelected(sync, name);
  const formerly = new Set(removed.map(isCopied));
  const crossings = added.filter((name) => formerly.has(!isCopied(name)));
  return {
    exposed: crossings.filter(isCopied).slice(0, maxNamed),
    dropped: crossings.filter((name) => !isCopied(name)).slice(0, maxNamed),
  };
}

/** The writer of a shared folder may not see the syncs of the environments that include it. */
export async function countHiddenCrossings(
  batch: PlannedBatch,
  reached: readonly Target[],
): Promise<number> {
  if (batch.secrets.size < 2) return 0;
  const { call } = batch.before;
  const folders = new Set(reached);
  let count = 0;
  for (const sync of await listSyncs(call.deps.group.view)) {
    const { folder, only, except } = sync;
    const maySelect = only.length + except.length > 0 && folders.has(folder);
    if (!maySelect || !isOfPresentEnvironment(call, sync) || maySeeSyncs(call, folder)) continue;
    // After the time limit, every remaining sync counts as a crossing, which stops a rename.
    const isLate = call.deps.clock.monotonicMs() > batch.untilMs;
    if (isLate || (await hasCrossing(batch, sync))) count += 1;
  }
  return count;
}

async function hasCrossing(batch: PlannedBatch, sync: Sync): Promise<boolean> {
  const before = await listVariables(batch.before, sync.folder);
  const after = await listVariables(batch.after, sync.folder);
  const { exposed, dropped } = findCrossings(sync, {
    added: [...after].filter((name) => !before.has(name)),
    removed: [...before].filter((name) => !after.has(name)),
  });
  return exposed.length + dropped.length > 0;
}

/** An environment that fails as a whole has no variables, and its syncs write nothing. */
async function listVariables(state: State, folder: string): Promise<ReadonlySet<string>> {
  try {
    return new Set((await Outline.build(state, folder)).variables.keys());
  } catch (error) {
    if (!isProblem(error)) throw error;
    return new Set();
  }
}

/** The sync of an earlier environment of the same name never writes again. */
function isOfPresentEnvironment({ deps }: CallerInState, sync: Sync): boolean {
  const definition = deps.group.view.secret(definitionName(sync.folder));
  return definition !== undefined && sync.definition === arnSuffix(definition.arn);
}

function maySeeSyncs(call: CallerInState, folder: string): boolean {
  if (mayOnFolder(call, "ListSyncs", folder)) return true;
  const toList = { action: policyAction("ListSyncs"), resource: folderResource(call, folder) };
  return isMet(call, [unlessDenied(toList)]) && maySeeDefinition(call, folder);
}
