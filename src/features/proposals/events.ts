// The webhook events of proposals. They are found by a scan, as those of access requests are.
import { dayMs } from "../../core/secrets/limits.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import type { Scan, WebhookEvent } from "../../core/services/conditions.ts";
import { isMet } from "../../core/services/requirements.ts";
import type { StoredProposal } from "../../generated/record-types.ts";
import { maySee, toCall } from "./requirements.ts";
import { proposalTables } from "./tables.ts";

export function linkTo(consoleUrl: string | undefined, id: string): string | undefined {
  return consoleUrl && `${consoleUrl}/console/proposals/${id}`;
}

/** An event is sent for a day. */
export async function proposalEvents(scan: Scan): Promise<readonly WebhookEvent[]> {
  const events: WebhookEvent[] = [];
  for await (const [proposal] of contentsOf(scan.view, proposalTables.proposal)) {
    scan.examined += 1;
    for (const step of ["proposed", "decided"] as const) {
      if ((proposal[step]?.at ?? 0) > scan.now - dayMs) events.push(eventOf(scan, proposal, step));
    }
  }
  return events.sort((one, other) => one.at - other.at);
}

function eventOf(
  { consoleUrl }: Scan,
  proposal: StoredProposal,
  step: "proposed" | "decided",
): WebhookEvent {
  const { id, folder, reason, targets } = proposal;
  const outcome: Partial<StoredProposal> = step === "decided" ? proposal : {};
  const { status: state = "pending", decided, decisionReason = null } = outcome;
  const [proposer, decider] = [
    proposal.proposed?.name ?? "",
    decided?.person ? decided.name : null,
  ];
  const changes = targets.length === 1 ? "a change" : `${targets.length} changes`;
  const ending = decider === null ? `is ${state}` : `was ${state} by ${decider}`;
  const url = linkTo(consoleUrl, id);
  return {
    type: `change.${step}`,
    key: `${id} ${state}`,
    at: proposal[step]?.at ?? 0,
    summary:
      step === "proposed"
        ? `${proposer} proposes ${changes} to ${folder} (${id}). Reason: ${reason}`
        : `The proposal of ${proposer} for ${folder} (${id}) ${ending}.${decisionReason ? ` Reason: ${decisionReason}` : ""}`,
    detail: {
      proposalId: id,
      state,
      folder,
      proposer,
      decider,
      reason,
      decisionReason,
      url: url ?? null,
    },
    folder,
    url,
    isVisibleTo: (creator) =>
      maySee(creator, proposal) && isMet(creator, toCall(creator, "ListProposals", targets)),
  };
}
