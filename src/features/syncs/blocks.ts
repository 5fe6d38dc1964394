// The reasons why a sync must send no request at all. They are derived from the region's state, so
// every leader, report and check agrees on them.
import { arnSuffix } from "../../base/arn.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { newestEntry } from "../../core/machine/history-records.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { homeRegionOf, isReplica } from "../../core/secrets/placement.ts";
import { lastHoldId } from "../../core/services/access/sync-records.ts";
import { decidingRegion } from "../../core/services/regions/identity-home.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import { identityHomeId, recordTables } from "../../core/storage/codecs/record-tables.ts";
import { isOnHold } from "../../core/storage/recovery-hold.ts";
import type { Sync } from "../../generated/record-types.ts";
import { findGrant, findTokenUser } from "../grants/api.ts";
import { findEntry, toNotAllowed } from "./allowed.ts";
import { toDelete, toResume, toUpdate } from "./explain.ts";

const maxMoveMs = 300_000;

export interface Place {
  readonly view: Pick<StateView, "record" | "secret">;
  readonly region: string;
}

export interface Block {
  readonly state: "not_checked" | "paused" | "failing";
  readonly cause: string;
  /** No person has chosen this block, so `doctor` and the webhooks report it. */
  readonly isProblem?: true;
}

/** Returns the region that manages identities, and the epoch in which it does. */
export function findTerm({ view, region }: Place): { region: string; epoch: number } {
  const home = recordsIn(view).get(recordTables.identityHome, identityHomeId);
  return home ? { region: decidingRegion(home), epoch: home.epoch } : { region, epoch: 0 };
}

/** Returns when the region was last restored or forced to a new cluster, or 0. */
export function findLastRecovery(records: RecordReader): number {
  return records.get(recordTables.recoveryHold, lastHoldId)?.since ?? 0;
}

/**
 * Whether the region was recovered after the sync was last resumed. A sync that was resumed in this
 * region has stored the last recovery, and any other one pauses it. Times are not compared there,
 * so a wrong clock cannot make a restored copy write.
 */
export function isPausedByRecovery({ view, region }: Place, sync: Sync): boolean {
  const recoveredAt = findLastRecovery(recordsIn(view));
  if (recoveredAt === 0) return false;
  return sync.resumedIn === region
    ? sync.resumedAfter !== recoveredAt
    : sync.resumedAt < recoveredAt;
}

export function findBlock(place: Place, sync: Sync): Block | undefined {
  const records = recordsIn(place.view);
  const { region } = findTerm(place);
  const user = findTokenUser(records, sync.folder, sync.name);
  if (user?.disabled === true) return { state: "paused", cause: `${toResume(sync)} continues it.` };
  if (region !== place.region) {
    return { state: "not_checked", cause: `${region} manages identities, and so runs the syncs.` };
  }
  const cause = findLastingProblem(place, sync);
  if (cause !== undefined) return { state: "failing", cause, isProblem: true };
  if (isOnHold(place.view) || isPausedByRecovery(place, sync)) {
    const advice = `If this is no drill, ${toResume(sync)} shows its plan, and continues.`;
    return { state: "paused", cause: `This region was recovered. ${advice}`, isProblem: true };
  }
  return undefined;
}

/** Returns what keeps the sync from working even if it is resumed. */
export function findLastingProblem({ view }: Place, sync: Sync): string | undefined {
  const records = recordsIn(view);
  const { folder } = sync;
  const user = findTokenUser(records, folder, sync.name);
  if (findEntry(records, sync) === undefined) return toNotAllowed(sync).message;
  if (sync.sealedCredential === undefined) {
    return `A restore with new keys has removed its credential. Revoke that at the destination, and give it a new one with ${toUpdate(sync)}.`;
  }
  if (user === undefined || findGrant(records, user) === undefined) {
    return `Its grant was revoked. Run ${toDelete(sync)}, and create it again.`;
  }
  const definition = view.secret(definitionName(folder));
  if (!definition || isEmptied(definition) || arnSuffix(definition.arn) !== sync.definition) {
    return `Its environment was permanently deleted, or has not reached this region. A later ${folder} is another environment, so run ${toDelete(sync)}.`;
  }
  if (definition.deletion) return `${folder} is deleted. Restore it, or run ${toDelete(sync)}.`;
  return isReplica(definition) ? explainReplica(folder, homeRegionOf(definition)) : undefined;
}

/**
 * A switchover moves the secrets and the identities one after the other. In between, the region
 * that manages identities has only a replica of the environment, which is no failure yet.
 */
export function isBeingMoved({ view }: Place, { folder }: Sync, now: number): boolean {
  const definition = view.secret(definitionName(folder));
  if (definition === undefined || !isReplica(definition)) return false;
  const { sentAt = 0 } = recordsIn(view).get(recordTables.identityHome, identityHomeId) ?? {};
  return now - Math.max(sentAt, newestEntry(view, definition)?.at ?? 0) < maxMoveMs;
}

/** Only its primary region is certain to have all of an environment. */
export function explainReplica(folder: string, home: string): string {
  return `The primary region of ${folder} is ${home}, which does not manage identities. A sync needs both in one region, and ${quotedCommand("region status")} shows where they are.`;
}
