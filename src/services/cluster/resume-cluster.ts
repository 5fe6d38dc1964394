// ResumeCluster reports the work that the hold is deferring, and lifts the hold.
import { epochMs, type EpochMs } from "../../base/ids.ts";
import type { StateView, IndexedName } from "../../machine/state-view.ts";
import { changeRecords } from "../change-records.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { recordTables, readRecord } from "../../storage/codecs/record-table.ts";
import { holdPlace } from "../../storage/new-cluster.ts";
import { neverDue } from "../../secrets/queries/index-entries.ts";
import { resetIdentityCursor } from "../regions/identity-home.ts";
import { allOf } from "../all-records.ts";
import { nameVisibleTo } from "../listing/visible-secrets.ts";

interface ClusterHold {
  readonly reason: string;
  readonly formerClusterId: string;
  readonly since: EpochMs;
  readonly backupCreatedAt?: EpochMs;
}

/** The hold as callers see it. */
export function holdOf(view: Pick<StateView, "record">): ClusterHold | undefined {
  const hold = readRecord(view, recordTables.recoveryHold, holdPlace.id);
  if (hold === undefined) return undefined;
  const { reason, formerClusterId, since, backupCreatedAt } = hold;
  return {
    reason,
    formerClusterId,
    since: epochMs(since),
    ...(backupCreatedAt === undefined ? {} : { backupCreatedAt: epochMs(backupCreatedAt) }),
  };
}

const pageSize = 1_000;
/** Lists in the response are cut to this length; the counts are exact. */
const maxNames = 100;

/** Idempotent: a cluster that is not on hold responds with no hold and changes nothing. */
export const resumeCluster: Handler<"ResumeCluster"> = async (call, { dryRun }) => {
  const { view } = call.deps.group;
  const hold = holdOf(view);
  if (hold === undefined) return { resumed: false };
  // The index is rebuilt after a restore. A plan from part of it would understate the effects.
  if (!view.isIndexComplete()) return { hold, resumed: false, indexing: true };
  const now = call.deps.group.stateTime();
  const regions = await allOf(view, recordTables.region);
  const keys = await allOf(view, recordTables.key);
  const pendingDeletion = keys.filter(([key]) => key.deletion);
  const plan = {
    hold,
    rotations: await scheduled(call, "rotation", now),
    purges: await scheduled(call, "deletion", now),
    keyDeletionCount: pendingDeletion.length,
    keyDeletions: pendingDeletion.slice(0, maxNames).map(([, id]) => id),
    regions: regions.map(([, id]) => id),
    webhooks: (await allOf(view, recordTables.webhook)).map(([, id]) => id),
  };
  if (dryRun === true) return { ...plan, resumed: false };
  await changeRecords(call, (records) => {
    records.remove(recordTables.recoveryHold, holdPlace.id);
    resetIdentityCursor(records);
  });
  return { ...plan, resumed: true };
};

/** Walks an index whose terms are due times, earliest first. */
async function scheduled(call: OperationCall, index: "rotation" | "deletion", now: number) {
  const { view } = call.deps.group;
  const first: IndexedName[] = [];
  let [count, dueCount] = [0, 0];
  let after: IndexedName | undefined;
  do {
    const range = { index, prefix: "", direction: "ascending", after, limit: pageSize } as const;
    const found = await view.indexed(range);
    // A cancelled rotation is indexed, and never due.
    const page = found.filter(({ term }) => term !== neverDue);
    first.push(...page.slice(0, maxNames - first.length));
    count += page.length;
    dueCount += page.filter(({ term }) => Number(term) <= now).length;
    after = found.at(-1);
  } while (after !== undefined);
  const isVisible = nameVisibleTo(call);
  const secrets = first
    .filter(({ name }) => isVisible(name))
    .map(({ name, term }) => ({ name, dueAt: epochMs(Number(term)) }));
  return { count, dueCount, secrets };
}
