// How the regions that share identities agree on whether a key is disabled.
//
// Any region can disable a key, and records that as a revocation. Only the managing region can
// enable the key again, because nothing that a follower reports may give access. Each region
// schedules and cancels a deletion by itself. In the managing region, scheduling one also disables
// the key everywhere.
import { epochMs } from "../../../base/ids.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { Key, Revocation } from "../../../generated/record-types.ts";
import {
  isDisabledEverywhere,
  mayDo,
  nextStateCount,
  withStateCount,
} from "../../keys/key-states.ts";
import { recordsIn, type RecordReader } from "../../storage/codecs/record-table.ts";
import { identityHomeId, recordTables } from "../../storage/codecs/record-tables.ts";
import type { PlannedRecords } from "../change-records.ts";
import type { ServiceDeps } from "../deps.ts";
import type { KeyPlan } from "../extensions.ts";
import { decidesHere, decidingRegion, resetIdentityCursor } from "../regions/identity-home.ts";
import { putRevocation, revocationCount, revocationId } from "../regions/revocation-records.ts";
import { putKey } from "./change-key.ts";

export const disabledKeyKind = "kms-key-disabled";

function revocationOf(records: RecordReader, keyId: string): Revocation | undefined {
  const id = revocationId({ kind: disabledKeyKind, subject: keyId });
  return records.get(recordTables.revocation, id);
}

/** Records the key's new state for the other regions, and returns the key to store. */
export function withSharedState(
  { identity }: ServiceDeps,
  { records, now }: KeyPlan,
  key: Key,
): Key {
  const name = { kind: disabledKeyKind, subject: key.id };
  // Another region may have reached a higher count before a failover.
  const known = Math.max(key.stateCount ?? 0, revocationCount(records, name));
  const count = nextStateCount({ ...key, stateCount: known }, now);
  putRevocation(records, { ...name, holder: "", count, at: now });
  // Resetting the cursor makes the managing region fetch this revocation before it sends again.
  if (!decidesHere(records, identity.region)) resetIdentityCursor(records);
  return { ...key, stateCount: count };
}

/**
 * Like `withSharedState`, for a key whose deletion is being scheduled. A follower's deletion stays
 * local, because the follower cannot tell which secrets of the other regions still need the key.
 */
export function withSharedDeletion(deps: ServiceDeps, plan: KeyPlan, key: Key): Key {
  const isFollower = managerElsewhere(deps, plan.records, key) !== undefined;
  return isFollower ? key : withSharedState(deps, plan, key);
}

/** Returns the region that manages the key, unless that is this region. */
function managerElsewhere(
  { identity }: ServiceDeps,
  records: RecordReader,
  { linked }: Key,
): string | undefined {
  const home = records.get(recordTables.identityHome, identityHomeId);
  const region = home && decidingRegion(home);
  return linked === true && region !== identity.region ? region : undefined;
}

/** False for a key that only a follower has disabled, as after it cancelled a deletion. */
function isRevoked(records: RecordReader, key: Key): boolean {
  const isRecorded = revocationOf(records, key.id)?.count === key.stateCount;
  return key.state === "Disabled" && isDisabledEverywhere(key) && isRecorded;
}

/**
 * Returns the function that plans the enabling of the key. In a follower, that function throws
 * `kms_enabling_elsewhere` for a revoked key, unless the managing region has destroyed it. If the
 * primary has done that by mistake, the standby's copy is all that can still decrypt the data.
 */
export async function prepareEnabling(
  deps: ServiceDeps,
  found: Key,
): Promise<(plan: KeyPlan, enabled: Key) => Key> {
  const isDestroyed = await isDestroyedByManager(deps, found);
  return (plan, enabled) => {
    const region = managerElsewhere(deps, plan.records, plan.key);
    if (region === undefined) return withSharedState(deps, plan, enabled);
    const isLastCopy = isDestroyed && plan.key.id === found.id;
    if (isRevoked(plan.records, plan.key) && !isLastCopy) {
      throw refuseCall("kms_enabling_elsewhere", { keyId: enabled.id, region });
    }
    return enabled;
  };
}

async function isDestroyedByManager(deps: ServiceDeps, key: Key): Promise<boolean> {
  const records = recordsIn(deps.group.view);
  const region = managerElsewhere(deps, records, key);
  if (region === undefined || !isRevoked(records, key)) return false;
  const reports = await deps.extensions.otherRegions?.askAboutKeys(region, [key.id]);
  return reports?.get(key.id)?.state === "Destroyed";
}

/** Disables the key if its recorded revocation is in force, and later than the key's own count. */
export function enforceKeyRevocation(records: PlannedRecords, keyId: string): void {
  const key = records.get(recordTables.key, keyId);
  const revocation = revocationOf(records, keyId);
  if (key === undefined || revocation === undefined) return;
  if (!isDisabledEverywhere({ stateCount: revocation.count })) return;
  const changed = withStateCount(key, revocation.count);
  if (changed !== key) putKey(records, changed, epochMs(revocation.at));
}

/**
 * The managing region applies what it has learned from a follower. Suppose that the primary enables
 * a key, and the standby takes over without that change. The key then stays disabled, like a user
 * whose enabling was lost. The old primary has the higher count and would keep the key enabled, so
 * the standby disables the key once more, with a count above that.
 */
export function mergeKeyRevocation(records: PlannedRecords, keyId: string): void {
  const key = records.get(recordTables.key, keyId);
  const revocation = revocationOf(records, keyId);
  if (key === undefined || revocation === undefined) return;
  const { count } = revocation;
  const isLifted = !isDisabledEverywhere({ stateCount: count }) && count > (key.stateCount ?? 0);
  if (isLifted && !mayDo(key, "use")) putRevocation(records, { ...revocation, count: count + 1 });
  enforceKeyRevocation(records, keyId);
}
