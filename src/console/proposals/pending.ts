// The pending proposals. The navigation and a proposal's page share one poll.
import type { UseQueryResult } from "@tanstack/react-query";
import { operations } from "../../contract/operations.ts";
import type { Proposal } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { useWholeList, type WholeList } from "../ui/whole-list.ts";

/** Whether every node of the region is upgraded, and the user may list them. */
export function useHasProposals(): boolean {
  const { since = 0 } = operations.ListProposals;
  const members = useCall("Status", {}).data?.members;
  const isUpgraded = members?.every(({ featureLevel = 0 }) => featureLevel >= since) === true;
  return useCan("ListProposals") === true && isUpgraded;
}

export function usePendingProposals(): UseQueryResult<WholeList<Proposal>> {
  return useWholeList("ListProposals", { enabled: useHasProposals(), refetchMs: 30_000 });
}
