// The tables of proposals.
import { recordTable } from "../../core/storage/codecs/record-table.ts";

export const proposalTables = {
  proposal: recordTable("proposal", "StoredProposal", "proposals", (proposal) =>
    proposal.status === "pending"
      ? { ...proposal, status: "cancelled", decisionReason: "The region's keys were replaced." }
      : proposal,
  ),
  proposalBatch: recordTable("proposal-batch", "ProposalBatch", "proposals", "drop"),
  proposalAuthor: recordTable("proposal-author", "ProposalAuthor", "proposals", "drop"),
};
