// Whether another region's changes still arrive here.
//
// That this region reaches the other one proves nothing about the opposite direction. A standby
// whose nodes have moved to new addresses still calls its primary, while the primary calls the old
// addresses, and no change arrives.
import type { QueryView } from "../../../core/machine/state-view.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";

/** Longer than an election there, and than the pause before it retries a failed call. */
const maxSilenceMs = 15_000;

/**
 * Returns the time of the region's last call if that was over 15 seconds ago, or else undefined. A
 * node that has just become the leader knows only when the last change arrived.
 */
export function findSilentSince(
  view: QueryView,
  { region, knownSince }: KnownRegion,
  { calledAt = 0, now }: { readonly calledAt: number | undefined; readonly now: number },
): number | undefined {
  const changedAt = readRecord(view, recordTables["region-cursor"], region)?.heardAt ?? 0;
  const last = Math.max(calledAt, changedAt, knownSince);
  return now - last > maxSilenceMs ? last : undefined;
}
