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
import type { PlannedBatch } from "./planned-batch.ts";
import { isProblem } from "./problems.ts";
import { listSyncedVariables } from "./synced-variables.ts";
import type { Target } from "./snapshot.ts";

const maxNamed = 20;

type Outlines = Readonly<Record<"before" | "after", Outline>>;

/** The caller gets only the syncs that ListSyncs would show them. */
export async function findReachedSyncs(
  outlines: Outlines,
  variables: readonly Partial<Record<"name" | "change", string | undefined>>[],
): Promise<readonly ReachedSync[]> {
  const {
    home: folder,
    state: { call },
  } = outlines.before;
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
    isStopped: call.deps.extensions.syncs?.isStopped(call.deps, sync) === true,
    ...findNewProblem(sync, outlines),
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

/**
 * Returns why the sync would stop at the environment after the batch, if it does not stop now.
 * Only what the caller may see counts, so that the result reveals no name and no value's size.
 */
function findNewProblem(sync: Sync, { before, after }: Outlines): Pick<ReachedSync, "problem"> {
  const findProblem = (outline: Outline): string | undefined => {
    const visible = listSyncedVariables(outline, outline).filter(
      ({ parts: [own] }) => own && outline.findVisible(own.secret.name),
    );
    return outline.state.call.deps.extensions.syncs?.findProblem(sync, visible);
  };
  const problem = findProblem(after);
  return problem !== undefined && findProblem(before) === undefined ? { problem } : {};
}

/**
 * The writer of a shared folder may not see the syncs of the environments that include it. This
 * function counts those that the batch would harm.
 */
export async function countHiddenSyncs(
  batch: PlannedBatch,
  reached: readonly Target[],
): Promise<Partial<Record<"hiddenSyncCrossings" | "hiddenSyncStops", number>>> {
  const { call } = batch.before;
  const folders = new Set(reached);
  let crossings = 0;
  let stops = 0;
  for (const sync of folders.size > 0 ? await listSyncs(call.deps.group.view) : []) {
    const { folder, only, except } = sync;
    if (!folders.has(folder) || !isOfPresentEnvironment(call, sync)) continue;
    if (maySeeSyncs(call, folder) || !(await batch.concerns(folder))) continue;
    const mayCross = batch.secrets.size > 1 && only.length + except.length > 0;
    // After the time limit, every remaining sync counts as a crossing, which stops a rename.
    const isLate = call.deps.clock.monotonicMs() > batch.untilMs;
    const outlines = isLate ? undefined : await tryToOutline(batch, folder);
    if (mayCross && (isLate || (outlines && hasCrossing(sync, outlines)))) crossings += 1;
    if (outlines && findNewProblem(sync, outlines).problem !== undefined) stops += 1;
  }
  return {
    ...(crossings > 0 && { hiddenSyncCrossings: crossings }),
    ...(stops > 0 && { hiddenSyncStops: stops }),
  };
}

function hasCrossing(sync: Sync, { before, after }: Outlines): boolean {
  const onlyIn = (one: Outline, other: Outline): string[] =>
    [...one.variables.keys()].filter((name) => !other.variables.has(name));
  const changes = { added: onlyIn(after, before), removed: onlyIn(before, after) };
  const { exposed, dropped } = findCrossings(sync, changes);
  return exposed.length + dropped.length > 0;
}

/** An environment that fails as a whole has no variables, and its syncs write nothing. */
async function tryToOutline(batch: PlannedBatch, folder: string): Promise<Outlines | undefined> {
  try {
    const before = await Outline.build(batch.before, folder);
    return { before, after: await Outline.build(batch.after, folder) };
  } catch (error) {
    if (!isProblem(error)) throw error;
    return undefined;
  }
}

/** The sync of an earlier environment of the same name never writes again. */
export function isOfPresentEnvironment({ deps }: CallerInState, sync: Sync): boolean {
  const definition = deps.group.view.secret(definitionName(sync.folder));
  return definition !== undefined && sync.definition === arnSuffix(definition.arn);
}

function maySeeSyncs(call: CallerInState, folder: string): boolean {
  if (mayOnFolder(call, "ListSyncs", folder)) return true;
  const toList = { action: policyAction("ListSyncs"), resource: folderResource(call, folder) };
  return isMet(call, [unlessDenied(toList)]) && maySeeDefinition(call, folder);
}
