// Offers to propose a change that the server has rejected because it requires a review.
import type { ReactNode } from "react";
import { toProposal } from "../../features/proposals/shared/to-proposal.ts";
import { usePropose } from "./propose.tsx";
import type { Question, Unreviewed } from "../ui/consent.ts";
import { Dialog } from "../ui/dialog.tsx";

export function ReviewDialog({ unreviewed, cancel }: Question & Unreviewed): ReactNode {
  // The write itself does not happen, so a proposal ends it as a cancellation does.
  const proposing = usePropose(cancel);
  return (
    <Dialog
      title="This change needs a review"
      action="Propose"
      disabled={!proposing.hasReason}
      change={proposing}
      onConfirm={() => {
        proposing.submit(toProposal(unreviewed));
      }}
      onDismiss={cancel}
    >
      <span>
        Nothing has been changed. You can propose the change, for another person to approve.
      </span>
      {proposing.field}
    </Dialog>
  );
}
