// Commits an approved batch so that the history and the audit log name both persons.
import type { ChangeSecrets } from "../../core/machine/change-secrets.ts";
import { propose, type OperationCall } from "../../core/services/operation-call.ts";
import type { Change, PlannedChange } from "../../core/services/secrets/batch-steps.ts";
import type { StoredProposal } from "../../generated/record-types.ts";

interface Approved {
  readonly proposal: StoredProposal;
  readonly changes: readonly Change[];
  readonly results: readonly PlannedChange["result"][];
}

/**
 * The steps are recorded as a batch that the node ran for the approver. That does not count as
 * seeing their values, which only the proposer and the viewers have.
 */
export async function applyAttributed(
  { deps, caller }: OperationCall,
  { proposal, changes, results }: Approved,
  command: ChangeSecrets,
): Promise<void> {
  const { person = "", name = "" } = proposal.proposed ?? {};
  const approver = { ...caller, proposer: person };
  const draft = { clientRequestToken: proposal.versionId, changes };
  await deps.trail.recorded("ChangeSecrets", caller, draft, async ({ subject = {} }) => {
    subject.approval = { proposalId: proposal.id, proposedBy: person, proposedByName: name };
    await propose({ deps, caller: approver }, command);
    return { results };
  });
}
