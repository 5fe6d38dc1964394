// Submits planned changes as a proposal.
import { useRef, useState, type ReactNode } from "react";
import type { RequestOf } from "../api.ts";
import { useChange, type Change } from "../ui/change.ts";
import { TextField } from "../ui/fields.tsx";
import type { Proposal } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { useParameter } from "../ui/search.ts";
import { markSaved } from "../ui/unsaved.tsx";

const maxReason = 500;

interface Proposing extends Omit<Change<"CreateProposal">, "run"> {
  readonly field: ReactNode;
  readonly hasReason: boolean;
  readonly submit: (batch: Omit<RequestOf<"CreateProposal">, "reason">) => void;
}

/** Returns the proposal that is being made again, and a function to call afterwards. */
export function useEarlierProposal(): [Proposal | undefined, () => void] {
  const [proposalId, setProposalId] = useParameter("proposal");
  const { proposal } =
    useCall("GetProposal", { proposalId }, { enabled: proposalId !== "" }).data ?? {};
  const forget = (): void => {
    if (proposalId === "") return;
    markSaved();
    setProposalId("");
  };
  // A link must not stage the removals that someone else has proposed.
  return [proposal?.isOwn ? proposal : undefined, forget];
}

export function usePropose(onSuccess: () => void): Proposing {
  const [earlier, forgetEarlier] = useEarlierProposal();
  const [edited, setTyped] = useState<string>();
  const typed = edited ?? earlier?.reason ?? "";
  const reason = typed.trim();
  const last = useRef({ json: "", token: "" });
  const change = useChange("CreateProposal", {
    errors: "inline",
    success: (_, { folder }) => `Proposed. ${folder} changes once another person approves.`,
    onSuccess: () => {
      onSuccess();
      forgetEarlier();
    },
  });
  const submit: Proposing["submit"] = (batch) => {
    const request = { ...batch, reason };
    // A retry after a lost response must not make a second proposal.
    const json = JSON.stringify(request);
    if (last.current.json !== json) last.current = { json, token: crypto.randomUUID() };
    void change.run({ ...request, clientRequestToken: last.current.token });
  };
  const field = (
    <TextField
      autoFocus
      label="Reason"
      description="Everyone who may list these variables sees it."
      errorText={reason.length > maxReason && `A reason has at most ${maxReason} characters.`}
      value={typed}
      onChange={setTyped}
    />
  );
  return { ...change, field, submit, hasReason: reason !== "" && reason.length <= maxReason };
}
