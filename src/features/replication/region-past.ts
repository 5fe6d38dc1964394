// A region that was rebuilt empty cannot know that it had a predecessor, whose audit logs are gone.
// Its peers notice the new keys, and report that to it.
import { hasSameBytes } from "../../base/bytes.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { changeRecords, type PlannedRecords } from "../../core/services/change-records.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { KnownRegion } from "../../generated/record-types.ts";

const { region: regions, regionPast: pasts } = recordTables;

/**
 * Returns 0 if this region knows of no rebuild. Before level 17, former keys are the only trace.
 */
export function rebuiltAt(view: StateView, region: string): number {
  const known = readRecord(view, regions, region);
  const traced = known?.formerKeys.length ? known.knownSince : 0;
  return readRecord(view, pasts, region)?.rebuiltAt ?? traced;
}

/**
 * Call with a region's new card before it is stored, and with its last one before it is removed.
 */
export function putPast(records: PlannedRecords, view: StateView, card: KnownRegion): void {
  const { region, signingKey, knownSince } = card;
  const earlier = records.get(regions, region) ?? records.get(pasts, region);
  if (earlier === undefined) return;
  const isSame = hasSameBytes(earlier.signingKey, signingKey);
  records.put(pasts, region, {
    signingKey,
    rebuiltAt: isSame ? rebuiltAt(view, region) : knownSince,
  });
}

/**
 * Stores a peer's report. A restored region may have new keys too, but already knows of its gap.
 */
export async function noteOwnRebuild(call: ProposingCall, at: number): Promise<void> {
  const {
    group: { view },
    identity,
  } = call.deps;
  if (at === 0 || rebuiltAt(view, identity.region) > 0) return;
  if (view.forgottenTimes().length > 0) return;
  await changeRecords(call, (records) => {
    records.put(pasts, identity.region, { signingKey: new Uint8Array(), rebuiltAt: at });
  });
}
