// The routes below /proposals: the pending and recent ones, and the page of each.
import type { ReactNode } from "react";
import { useParams } from "react-router";
import type { Proposal } from "../../generated/public-contract.ts";
import { useCan } from "../ui/can.ts";
import { proposalPath } from "../ui/links.ts";
import { Page, PermittedPage } from "../ui/page.tsx";
import { ListPanel } from "../ui/panels.tsx";
import { Loaded } from "../ui/states.tsx";
import { PageLink, Secondary } from "../ui/text.tsx";
import { plural, Time } from "../ui/time.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { Outcome } from "./outcome.tsx";
import { ProposalPage } from "./proposal-page.tsx";

export function Screen(): ReactNode {
  const { "*": id = "" } = useParams();
  const mayList = useCan("ListProposals");
  if (id !== "") return <ProposalPage key={id} proposalId={id} />;
  return (
    <PermittedPage title="Proposals" if={mayList} to="list proposals">
      <List />
    </PermittedPage>
  );
}

function urgencyOf({ status, mayDecide = false }: Proposal): number {
  return Number(status === "pending") + Number(mayDecide);
}

function List(): ReactNode {
  const request = { includeClosed: true };
  const query = useWholeList("ListProposals", { request, refetchMs: 30_000 });
  return (
    <Page title="Proposals" description="Changes that another person's approval applies.">
      <Loaded query={query}>
        {(list) => (
          <ListPanel
            {...list}
            items={list.items.toSorted((one, other) => urgencyOf(other) - urgencyOf(one))}
            title="Pending and recent"
            textOf={(each) => [each.proposalId, each.folder, each.proposer, each.reason].join(" ")}
            empty="To propose a change, edit an environment that you may only list or read."
            columns={{
              Proposal: (each) => (
                <>
                  <PageLink to={proposalPath(each.proposalId)}>{each.reason}</PageLink>
                  <Secondary>
                    {plural(each.changes.length, "change")} to {each.folder} by {each.proposer},{" "}
                    <Time at={each.createdDate} />
                  </Secondary>
                </>
              ),
              Status: (each) => <Outcome {...each} />,
            }}
          />
        )}
      </Loaded>
    </Page>
  );
}
