// Approves, rejects and withdraws. Each closes the proposal only if its record is unchanged, so one
// of several concurrent decisions wins, and the others find it closed.
import { concat } from "../../base/bytes.ts";
import { encodeResponse } from "../../contract/codec.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { currentLabel } from "../../core/secrets/secret.ts";
import {
  changeRecords,
  PlannedRecords,
  planUntilApplied,
} from "../../core/services/change-records.ts";
import type { AuthorizedCall } from "../../core/services/operation-call.ts";
import { activeRegion, standbyStatus } from "../../core/services/regions/new-secrets.ts";
import { receiptDigestBytes } from "../../core/services/secrets/batch-change.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import type { StoredProposal } from "../../generated/record-types.ts";
import { applyAttributed } from "./attribution.ts";
import { openBatch } from "./batch.ts";
import { planApproval } from "./planning.ts";
import { closeProposal, outcomeOf, type Outcome } from "./records.ts";
import { isByCaller, maySee, stepOf } from "./requirements.ts";
import { proposalTables } from "./tables.ts";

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
    // Planning yields. If it was overtaken, the next attempt says by what.
    const planned = await planApproval(call, proposal, batch).finally(() => {
      const isPending = outcomeNow(call, needProposal(call, id)).status === "pending";
      if (!isPending || activeRegion(group.view) !== active) {
        throw refuseCall("records_changed", {});
      }
    });
    const applied = closeProposal(records, proposal, { status: "applied", decided });
    // Replication reads from a batch's receipt which secrets belong together.
    const results = planned.map(({ result }) => result);
    const content = concat([
      new Uint8Array(receiptDigestBytes),
      encodeResponse("ChangeSecrets", { results }),
    ]);
    await applyAttributed(
      call,
      { proposal, changes: batch.changes, results },
      {
        kind: "change_secrets",
        secrets: planned.map(({ batched, secret: { before } }) => ({
          ...batched,
          expectedVersionId: before?.labels.get(currentLabel) ?? "",
          expectedChangedAt: before?.changedAt,
        })),
        receipt: { id: `proposal ${id}`, content },
        records: { expected: records.expected, writes: records.writes },
      },
    );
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
