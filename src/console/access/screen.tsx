// People and access: one page of tabs, and the pages that they link to.
import type { ReactNode } from "react";
import { Route, Routes, useLocation } from "react-router";
import { Requests } from "../grants/requests.tsx";
import { PersonPage } from "../people/person.tsx";
import { People } from "../people/tab.tsx";
import { Team } from "./team.tsx";
import { Redirect } from "../ui/redirect.tsx";
import { useCan } from "../ui/can.ts";
import { withQuery } from "../ui/links.ts";
import { Page, PermittedPage } from "../ui/page.tsx";
import { PermittedTabs } from "../ui/permitted-tabs.tsx";
import { Loading } from "../ui/states.tsx";
import { useHasRequests } from "../ui/useful.ts";
import { DecisionPage, Simulator } from "./decisions.tsx";
import { GroupPage, Groups } from "./groups.tsx";
import { NewPolicyPage, Policies, PolicyPage } from "./policies.tsx";
import { PrincipalPage, Principals } from "./principals.tsx";
import { Providers } from "./providers.tsx";

const tabs = [
  { id: "requests", label: "Requests", needs: "ListAccessRequests", content: <Requests /> },
  { id: "people", label: "People", needs: "ListPeople", content: <People /> },
  { id: "team", label: "Team", needs: "SetSingleSignOn", content: <Team /> },
] as const;

const advanced = [
  { id: "principals", label: "Principals", needs: "ListPrincipals", content: <Principals /> },
  { id: "groups", label: "Groups", needs: "ListGroups", content: <Groups /> },
  { id: "policies", label: "Policies", needs: "ListPolicies", content: <Policies /> },
  {
    id: "providers",
    label: "Identity providers",
    needs: "ListIdentityProviders",
    content: <Providers />,
  },
  { id: "simulator", label: "Simulator", needs: "TestAccess", content: <Simulator /> },
] as const;

export function Screen(): ReactNode {
  const { pathname, search } = useLocation();
  const [, first] = pathname.split("/");
  const query = Object.fromEntries(new URLSearchParams(search));
  const mayListPeople = useCan("ListPeople");
  const hasRequests = useHasRequests();
  if (first === "people" && query["who"]) {
    return (
      <PermittedPage title="People" if={mayListPeople} to="list people">
        <PersonPage who={query["who"]} />
      </PermittedPage>
    );
  }
  // Three tabs also have an address of their own, which webhooks and bookmarks use.
  if (first !== "access") {
    return <Redirect to={withQuery("/access", { ...query, tab: first })} />;
  }
  const offered = [
    // A link to one request still says that the user may not see it.
    ...tabs.map((tab) => ({
      ...tab,
      isHidden: tab.id === "requests" && !hasRequests && !query["id"],
    })),
    ...advanced.map((tab) => ({ ...tab, isAdvanced: true })),
  ];
  const lists = (
    <Page title="People and access">
      {hasRequests === undefined ? (
        <Loading />
      ) : (
        <PermittedTabs tabs={offered} initial="principals" />
      )}
    </Page>
  );
  return (
    <Routes>
      <Route index element={lists} />
      <Route path="principal" element={<PrincipalPage />} />
      <Route path="group" element={<GroupPage />} />
      <Route path="policy" element={<PolicyPage />} />
      <Route path="new-policy" element={<NewPolicyPage />} />
      <Route path="decisions/*" element={<DecisionPage />} />
      <Route path="*" element={<Redirect to="/access" />} />
    </Routes>
  );
}
