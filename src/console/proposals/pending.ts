// The pending proposals. The navigation and a proposal's page share one poll.
import type { UseQueryResult } from "@tanstack/react-query";
import type { Proposal } from "../../generated/public-contract.ts";
import { useCan } from "../ui/can.ts";
import { useWholeList, type WholeList } from "../ui/whole-list.ts";

/** Whether the user may list them. */
export function useHasProposals(): boolean {
  return useCan("ListProposals") === true;
}

export function usePendingProposals(): UseQueryResult<WholeList<Proposal>> {
  return useWholeList("ListProposals", { enabled: useHasProposals(), refetchMs: 30_000 });
}
