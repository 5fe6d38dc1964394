// ResumeCluster reports the work that the hold is deferring, and lifts the hold.
import { epochMs, type EpochMs } from "../../../base/ids.ts";
import type { StateView, IndexedName } from "../../machine/state-view.ts";
import { keyReplacement } from "../exposure/key-replacement.ts";
import { closeRequest, stateOf, stepOf } from "../access/request-records.ts";
import { awaitRegions, putFollowUp, requestLoginChecks } from "../follow-ups.ts";
import { changeRecords, type PlannedRecords } from "../change-records.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { holdPlace } from "../../storage/new-cluster.ts";
import { neverDue } from "../../secrets/queries/index-entries.ts";
import { resetIdentityCursor } from "../regions/identity-home.ts";
import { allOf } from "../all-records.ts";
import { nameVisibleTo } from "../listing/visible-secrets.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { lastHoldId } from "../access/sync-records.ts";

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
    keyDeletionNames: pendingDeletion.slice(0, maxNames).map(([key, id]) => key.aliases[0] ?? id),
    regions: regions.map(([, id]) => id),
    webhooks: (await allOf(view, recordTables.webhook)).map(([, id]) => id),
  };
  if (dryRun === true) return { ...plan, resumed: false };
  const leave = await followUpsOf(call, hold, plan.regions);
  await changeRecords(call, (records) => {
    const lifted = records.get(recordTables.recoveryHold, holdPlace.id);
    // This record keeps the syncs paused, because the original cluster may still be writing.
    if (lifted) records.put(recordTables.recoveryHold, lastHoldId, lifted);
    records.remove(recordTables.recoveryHold, holdPlace.id);
    leave(records);
    resetIdentityCursor(records);
  });
  return { ...plan, resumed: true };
};

/** Returns the step of the plan that records what the recovery has left to do. */
async function followUpsOf(call: OperationCall, hold: ClusterHold, linked: readonly string[]) {
  const { group, clock } = call.deps;
  const { view } = group;
  const { backupCreatedAt = Infinity } = hold;
  const replacedAt = keyReplacement(view)?.at ?? 0;
  // New keys end all links, and this record names the regions.
  const unlinked = (await allOf(view, recordTables.revocation))
    .filter(([{ kind, at }]) => kind === "keys-replaced" && at >= backupCreatedAt)
    .flatMap(([{ holder }]) => holder.split(" "));
  const trusted = linked.filter(
    (region) => readRecord(view, recordTables.region, region)?.clusterId,
  );
  const requests = await allOf(view, recordTables.breakGlassRequest);
  return (records: PlannedRecords): void => {
    // They may have been ended since, and their holders can break the glass again.
    for (const [request] of requests) {
      const isOpen = stateOf(records, request, clock.now()) === "approved";
      if (!isOpen || (request.requested?.at ?? 0) > (hold.backupCreatedAt ?? 0)) continue;
      closeRequest(records, request, { state: "ended", closed: stepOf(call) });
    }
    awaitRegions(records, [...new Set([...trusted, ...unlinked])]);
    requestLoginChecks(records, clock.now());
    if (hold.backupCreatedAt === undefined) return;
    const since = new Date(backupCreatedAt).toISOString();
    putFollowUp(records, "restore", {
      message: `What was changed after the backup of ${since} is undone, unless a linked region has it. Credentials that were revoked since, and people who were offboarded, have access again.`,
      remedy: `Repeat the changes that ${quotedCommand("audit search", "OLD_AUDIT_LOG", { since })} shows, revocations first. Remove the old cluster's backups once this one has its own.`,
    });
    if (replacedAt < backupCreatedAt) return;
    putFollowUp(records, "new-keys", {
      message:
        "The region has a new CA and a new unseal key. A stolen node also had what is not in a backup.",
      remedy:
        "Give clients tls/ca.pem, and store the unseal key apart from the backups. Replace your own TLS key, the S3 credentials and the cluster secret, if the node had them.",
    });
  };
}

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
