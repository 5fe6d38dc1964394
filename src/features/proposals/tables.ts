// The tables of proposals.
import { concernsDefinition } from "../../contract/environment-definition.ts";
import { recordTable } from "../../core/storage/codecs/record-table.ts";

export const proposalTables = {
  proposal: recordTable(
    "proposal",
    "StoredProposal",
    "proposals",
    (proposal, { proposedNames }) => {
      if (proposal.status !== "pending") return proposal;
      for (const { name, hasValue } of proposal.targets) {
        if (hasValue && !concernsDefinition(name)) proposedNames.add(name);
      }
      return {
        ...proposal,
        status: "cancelled",
        decisionReason: "The region's keys were replaced.",
      };
    },
  ),
  proposalBatch: recordTable("proposal-batch", "ProposalBatch", "proposals", "drop"),
  proposalAuthor: recordTable("proposal-author", "ProposalAuthor", "proposals", "drop"),
};
