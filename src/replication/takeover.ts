// Records the period from a full failover or switchover until its failback. Secrets created in that
// period belong to the other region's workload, so the failback returns or lists them.
import { supports } from "../machine/feature-level.ts";
import type { StateView } from "../machine/state-view.ts";
import { type PlannedRecords, changeRecords } from "../services/change-records.ts";
import { recordTables } from "../storage/codecs/record-table.ts";
import type { ProposingCall } from "../services/operation-call.ts";

export function beginTakeover(records: PlannedRecords, view: StateView, from: string): void {
  if (!supports(view, "recovery")) return;
  const known = records.get(recordTables.takeover, from);
  // A repeated failover continues the first.
  if (known !== undefined && known.endOrder === undefined) return;
  records.put(recordTables.takeover, from, { firstOrder: view.counters().nextOrder });
}

/** Ends the period but keeps its record, for a failback that still has problems to report. */
export function closeTakeover(call: ProposingCall, from: string): Promise<void> {
  return changeRecords(call, (records) => {
    const known = records.get(recordTables.takeover, from);
    if (known === undefined || known.endOrder !== undefined) return;
    const endOrder = call.deps.group.view.counters().nextOrder;
    records.put(recordTables.takeover, from, { ...known, endOrder });
  });
}

export function endTakeover(call: ProposingCall, from: string): Promise<void> {
  return changeRecords(call, (records) => {
    if (records.get(recordTables.takeover, from) === undefined) return;
    records.remove(recordTables.takeover, from);
  });
}
