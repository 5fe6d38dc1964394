// The status of a proposal, and the one way to close it.
import type { QueryView } from "../../core/machine/state-view.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { isHiddenTombstone } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import type {
  ProposalEnvironment,
  ProposalStep,
  StoredProposal,
} from "../../generated/record-types.ts";
import { cancellationOf } from "./cancellation.ts";
import { proposalTables } from "./tables.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { historyOf } from "../../core/machine/history-records.ts";

/** Listed in docs/reference/limits.md. */
export const proposalLimits = {
  pendingMs: 7 * dayMs,
  retentionMs: 30 * dayMs,
  /** Of one person. */
  pending: 20,
  weekly: 500,
} as const;

export type Outcome = Pick<StoredProposal, "status" | "decided" | "decisionReason">;

/** The start of the IDs of that millisecond. It counts down, so the newest proposal sorts first. */
export function idAt(time: number): string {
  return (36 ** 9 - 1 - Math.floor(time)).toString(36).padStart(9, "0");
}

/**
 * It covers only what DescribeSecret shows, so a mismatch says nothing about a value. Two changes
 * can share a timestamp, which is why `changedAt` is not enough.
 */
export function pinOf(secret: SecretRecord | undefined): string {
  if (secret === undefined || isHiddenTombstone(secret)) return "";
  const { arn, changedAt, labels, kmsKeyId, tags, deletion, hasResourcePolicy } = secret;
  const facts = [
    [arn, changedAt, kmsKeyId, deletion?.requestedAt, hasResourcePolicy],
    Array.from(labels, String).sort(),
    tags?.map(({ key, value }) => [key, value]),
  ];
  return digestOf(JSON.stringify(facts)).slice(0, 32);
}

/** Creating a deleted environment again restores its definition, so only the history tells. */
export function environmentPin(view: QueryView, folder: string): ProposalEnvironment | undefined {
  const secret = view.secret(definitionName(folder));
  if (secret === undefined || !definesEnvironment(secret)) return undefined;
  const deletions = historyOf(view, secret).entries.filter(({ changes }) =>
    changes.includes("deleted"),
  );
  const deletedAt = Math.max(0, ...deletions.map(({ at, latest = at }) => latest));
  return { folder, arn: secret.arn, deletedAt };
}

function wasDeleted(view: QueryView, { folder, arn, deletedAt }: ProposalEnvironment): boolean {
  const present = environmentPin(view, folder);
  return present?.arn !== arn || present.deletedAt > deletedAt;
}

/** What is true now, although the record may still say `pending`. */
export function outcomeOf(view: QueryView, proposal: StoredProposal, now: number): Outcome {
  const { status, decided, decisionReason, expiresAt, targets, environment } = proposal;
  if (status !== "pending") return { status, decided, decisionReason };
  const cancellation = cancellationOf(view, proposal);
  if (cancellation !== undefined) return { status: "cancelled", decisionReason: cancellation };
  if (expiresAt <= now) return { status: "expired" };
  if (environment && wasDeleted(view, environment)) {
    const reason = `The environment ${environment.folder} was deleted after the proposal.`;
    return { status: "outdated", decisionReason: reason };
  }
  const changed = targets.find(({ name, pin }) => pinOf(view.secret(name)) !== pin);
  if (changed === undefined) return { status };
  return { status: "outdated", decisionReason: `${changed.name} has changed since the proposal.` };
}

/** The step of a closing that no person decided. */
export function serverStep(at: number): ProposalStep {
  return { name: "", personIds: [], principal: "", person: "", at };
}

/** Also erases its values. Read the proposal through `records` first, so that closings conflict. */
export function closeProposal(
  records: PlannedRecords,
  proposal: StoredProposal,
  outcome: Outcome,
): StoredProposal {
  const closed = { ...proposal, ...outcome };
  records.put(proposalTables.proposal, proposal.id, closed);
  records.remove(proposalTables.proposalBatch, proposal.id);
  return closed;
}

/** Stores that a proposal has expired or is outdated. Returns its status. */
export function closeIfStale(
  view: QueryView,
  records: PlannedRecords,
  id: string,
  now: number,
): string | undefined {
  const proposal = records.get(proposalTables.proposal, id);
  if (proposal === undefined) return undefined;
  const outcome = outcomeOf(view, proposal, now);
  if (outcome.status !== proposal.status) {
    closeProposal(records, proposal, { ...outcome, decided: serverStep(now) });
  }
  return outcome.status;
}
