// An offboarding cancels the leaver's pending proposals, which nobody could approve any more.
import { contentsOf } from "../../core/services/all-records.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { Holdings } from "../../core/services/extensions.ts";
import { isBehind } from "../../core/services/prediction/who.ts";
import { decodePrincipal } from "../../core/services/principal-codec.ts";
import type { Holding } from "../../generated/public-contract.ts";
import { closeProposal, outcomeOf, serverStep } from "./records.ts";
import { proposalTables as tables } from "./tables.ts";

const cancellation = { status: "cancelled", decisionReason: "Its proposer was offboarded." };

export const leaversProposals: Holdings = {
  async offboard(call, who, { dryRun }) {
    const [{ view }, now] = [call.deps.group, call.deps.clock.now()];
    const revoked: Holding[] = [];
    for await (const [found, id] of contentsOf(view, tables.proposal)) {
      if (outcomeOf(view, found, now).status !== "pending") continue;
      if (!isBehind(who, decodePrincipal(found.proposer))) continue;
      revoked.push({ kind: "proposal", name: id });
      if (dryRun) continue;
      await changeRecords(call, (records) => {
        const proposal = records.get(tables.proposal, id);
        if (proposal?.status !== "pending") return;
        closeProposal(records, proposal, { ...cancellation, decided: serverStep(now) });
      });
    }
    return { revoked };
  },
};
