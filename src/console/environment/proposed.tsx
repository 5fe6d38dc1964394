// The proposals for a grid's columns: the pending ones, and what has become of the user's own.
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { pagesOf } from "../../contract/pages.ts";
import type { Proposal } from "../../generated/public-contract.ts";
import type { Column } from "./columns.ts";
import { read } from "../ui/calls.ts";
import { proposalPath } from "../ui/links.ts";
import { PageLink, Secondary } from "../ui/text.tsx";
import { Outcome } from "../proposals/outcome.tsx";
import { useHasProposals } from "../proposals/pending.ts";

/** A proposal is pending for at most seven days, so its outcome shows for at least three. */
const recentMs = 10 * 86_400_000;
const maxOwn = 3;

async function recentIn(prefix: string): Promise<Proposal[]> {
  const recent = [];
  const request = { prefix, includeClosed: true };
  for await (const page of pagesOf((nextToken) =>
    read("ListProposals", { ...request, nextToken }),
  )) {
    for (const proposal of page.proposals) {
      if ((proposal.createdDate ?? 0) < Date.now() - recentMs) return recent;
      recent.push(proposal);
    }
  }
  return recent;
}

export function useProposals(
  prefix: string,
  columns: readonly Column[],
): { proposals: readonly Proposal[] | undefined; outcomes: ReactNode } {
  const { data: proposals, isError } = useQuery({
    // Watch refreshes it with the grid, but does not report a new or a rejected proposal.
    queryKey: ["ListSecrets", "proposals", prefix],
    queryFn: () => recentIn(prefix),
    enabled: useHasProposals(),
    refetchInterval: 30_000,
  });
  if (isError) {
    return { proposals, outcomes: <Secondary>Proposals cannot be listed now.</Secondary> };
  }
  const own = (proposals ?? []).filter(
    ({ isOwn, status, folder }) =>
      isOwn && status !== "withdrawn" && columns.some((column) => column.prefix === folder),
  );
  const outcomes = own.length > 0 && (
    <div role="status" className="code outcomes">
      {own.slice(0, maxOwn).map((each) => (
        <div key={each.proposalId} className="row">
          <span>
            You proposed for {each.folder}:{" "}
            <PageLink to={proposalPath(each.proposalId)}>{each.reason}</PageLink>
          </span>
          <Outcome {...each} />
        </div>
      ))}
      {own.length > maxOwn && <PageLink to="/proposals">{own.length - maxOwn} more</PageLink>}
    </div>
  );
  return { proposals, outcomes };
}
