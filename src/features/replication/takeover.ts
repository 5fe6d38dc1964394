// Records the period from a full failover or switchover until its failback. Secrets created in that
// period belong to the other region's workload, so the failback returns or lists them.
import { regionOf } from "../../base/arn.ts";
import { isReplica, originOf } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { type PlannedRecords, changeRecords } from "../../core/services/change-records.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import { rulesFor, rulesFrom } from "../../core/services/authorization/replication-rules.ts";
import { identityHome } from "./identity-source.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

export function beginTakeover(records: PlannedRecords, view: StateView, from: string): void {
  const known = records.get(recordTables.takeover, from);
  // A repeated failover continues the first.
  if (known !== undefined && known.endOrder === undefined) return;
  records.put(recordTables.takeover, from, {
    firstOrder: view.counters().nextOrder,
    deletions: known?.deletions ?? [],
  });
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

/** A takeover also ends when its lender takes over again, without a failback. */
export function markClosed(records: PlannedRecords, view: StateView, from: string): void {
  const known = records.get(recordTables.takeover, from);
  if (known === undefined || known.endOrder !== undefined) return;
  const { nextOrder } = view.counters();
  // 0 says that nothing was created, so no failback is due.
  const endOrder = nextOrder > known.firstOrder ? nextOrder : 0;
  records.put(recordTables.takeover, from, { ...known, endOrder });
}

export function endTakeover(call: ProposingCall, from: string): Promise<void> {
  return changeRecords(call, (records) => {
    if (records.get(recordTables.takeover, from) === undefined) return;
    records.remove(recordTables.takeover, from);
  });
}

/** The region that has taken over this replica from this region, and has yet to return it. */
export function borrowerOf(
  secret: SecretRecord,
  expectsReturn: boolean | undefined,
): string | undefined {
  const { arn, placement } = secret;
  if (placement === undefined || !isReplica(secret)) return undefined;
  const { home: primary, grantedBy } = placement.supersededBy ?? placement;
  const origin = placement.supersededBy
    ? (originOf(placement) ?? placement.home)
    : originOf(placement);
  // A switchover of individual secrets may be permanent, so it does not call for a failback.
  const isOnLoan = grantedBy === primary || placement.began !== undefined || expectsReturn === true;
  return isOnLoan && origin === regionOf(arn) ? primary : undefined;
}

/** The region that this active one has taken over from, and to which a failback would lead. */
export function findLender(view: Pick<StateView, "record">): string | undefined {
  const home = identityHome(view);
  // A primary that came back by a switchover also has a `before`, but that region is its standby.
  const isStandby = (region: string): boolean =>
    rulesFor(view, region).length > 0 && rulesFrom(view, region).length === 0;
  return home?.regions.find((each) => each === home.before && !isStandby(each));
}
