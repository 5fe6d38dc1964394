// Approves, rejects and withdraws. Each closes the proposal only if its record is unchanged, so one
// of several concurrent decisions wins, and the others find it closed.
import { refuseCall } from "../../contract/errors/errors.ts";
import {
  changeRecords,
  PlannedRecords,
  planUntilApplied,
} from "../../core/services/change-records.ts";
import type { AuthorizedCall } from "../../core/services/operation-call.ts";
import { activeRegion, standbyStatus } from "../../core/services/regions/new-secrets.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import type { StoredProposal } from "../../generated/record-types.ts";
import { applyAttributed } from "./attribution.ts";
import { openBatch } from "./batch.ts";
import { planApproval } from "./planning.ts";
import { closeProposal, outcomeOf, type Outcome } from "./records.ts";
import { isByCaller, maySee, stepOf } from "./requirements.ts";
import { proposalTables } from "./tables.ts";
import { pinnedBatch } from "../../core/services/secrets/batch-change.ts";

/** Throws `proposal_not_found`, or in a standby `region_inactive`. */
export function needProposal(
  call: AuthorizedCall,
  id: string,
  records: RecordReader = recordsIn(call.deps.group.view),
): StoredProposal {
  const proposal = records.get(proposalTables.proposal, id);
  if (proposal !== undefined && maySee(call, proposal)) return proposal;
  const { group, identity } = call.deps;
  const { activeRegion: region = identity.region } = standbyStatus(group.view).standby ?? {};
  if (region !== identity.region) throw refuseCall("region_inactive", { region });
  throw refuseCall("proposal_not_found", {});
}

export function outcomeNow({ deps }: AuthorizedCall, proposal: StoredProposal): Outcome {
  return outcomeOf(deps.group.view, proposal, deps.clock.now());
}

function requirePending({ status, decisionReason: reason = "" }: Outcome): void {
  if (status === "outdated") throw refuseCall("proposal_outdated", { reason });
  if (status === "expired") throw refuseCall("proposal_expired", {});
  if (status !== "pending") throw refuseCall("proposal_closed", { status });
}

export function approve(call: AuthorizedCall, id: string): Promise<StoredProposal> {
  const { group, trail } = call.deps;
  return planUntilApplied(call, async () => {
    const [records, active] = [new PlannedRecords(group.view), activeRegion(group.view)];
    const [proposal, decided] = [needProposal(call, id, records), stepOf(call)];
    if (proposal.status === "applied" && isByCaller(call, proposal.decided)) return proposal;
    requirePending(outcomeNow(call, proposal));

    using batch = openBatch(call, id);
    // While planning awaits, another call may close or outdate the proposal, or change the active
    // region. `records_changed` causes a retry, which returns the specific error for that case.
    const planned = await planApproval(call, proposal, batch).finally(() => {
      const isPending = outcomeNow(call, needProposal(call, id)).status === "pending";
      if (!isPending || activeRegion(group.view) !== active) {
        throw refuseCall("records_changed", {});
      }
    });
    const applied = closeProposal(records, proposal, { status: "applied", decided });
    const results = planned.map(({ result }) => result);
    const command = pinnedBatch(planned, `proposal ${id}`, records);
    await applyAttributed(call, { proposal, changes: batch.changes, results }, command);
    for (const event of planned.flatMap(({ events }) => events)) trail.record(...event);
    return applied;
  });
}

/** Also closes an outdated proposal. */
export function decline(
  call: AuthorizedCall,
  id: string,
  status: "rejected" | "withdrawn",
  decisionReason?: string,
): Promise<StoredProposal> {
  return changeRecords(call, (records) => {
    const [proposal, decided] = [needProposal(call, id, records), stepOf(call)];
    if (proposal.status === status && isByCaller(call, proposal.decided)) return proposal;
    const isOwn = isByCaller(call, proposal.proposed);
    if (status === "withdrawn" && !isOwn) throw refuseCall("proposal_denied", { cause: "not_own" });
    const outcome = outcomeNow(call, proposal);
    if (outcome.status !== "outdated") requirePending(outcome);
    return closeProposal(records, proposal, { status, decided, decisionReason });
  });
}
