// Access: principals, groups, policies and identity providers, the simulator, and denials.
import type { ReactNode } from "react";
import { Navigate, Route, Routes } from "react-router";
import { Page } from "../ui/page.tsx";
import { PermittedTabs } from "../ui/permitted-tabs.tsx";
import { DecisionPage, Simulator } from "./decisions.tsx";
import { GroupPage, Groups } from "./groups.tsx";
import { NewPolicyPage, Policies, PolicyPage } from "./policies.tsx";
import { PrincipalPage, Principals } from "./principals.tsx";
import { Providers } from "./providers.tsx";

const tabs = [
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
  const lists = (
    <Page title="Access" description="Who can sign in, and what their policies allow.">
      <PermittedTabs tabs={tabs} />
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
      <Route path="*" element={<Navigate to="/access" replace />} />
    </Routes>
  );
}
