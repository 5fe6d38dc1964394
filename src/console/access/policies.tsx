// Identity policies: the managed ones, those of a principal or group, and their editing pages.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ReactNode } from "react";
import { useNavigate } from "react-router";
import type { GroupDescription } from "../../generated/public-contract.ts";
import { codeOf, useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { useChange } from "../ui/change.ts";
import { unlessEmpty } from "../../base/unless-empty.ts";
import { useForm } from "../ui/form.tsx";
import { href, withQuery } from "../ui/links.ts";
import { PolicyInput } from "../ui/name-inputs.tsx";
import { Page, type Crumb } from "../ui/page.tsx";
import { ListPanel, Panel } from "../ui/panels.tsx";
import { PageLink } from "../ui/text.tsx";
import { useDebounced, useParameter } from "../ui/search.ts";
import { ErrorAlert, Loaded } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { markSaved, useUnsaved } from "../ui/unsaved.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { accessCrumbs, holderPath, policyPath } from "../ui/access-paths.ts";
import { PolicyEditor } from "./policy-editor.tsx";
import { PolicyPanel } from "./policy-panel.tsx";

type Holder = Pick<GroupDescription, "ownPolicies" | "attachedPolicies">;

export function policyNames({ attachedPolicies, ownPolicies }: Holder): string {
  return [...attachedPolicies, ...ownPolicies.map((name) => `${name} (inline)`)].join(", ") || "–";
}

export function Policies(): ReactNode {
  const create = useCan("PutPolicy") === true && (
    <Button variant="primary" href={href("/access/new-policy")}>
      Create policy
    </Button>
  );
  return (
    <Loaded query={useWholeList("ListPolicies")}>
      {(list) => (
        <ListPanel
          {...list}
          title="Managed policies"
          actions={create}
          textOf={({ policyName = "" }) => policyName}
          empty="There are no managed policies yet. One can be attached to many principals and groups."
          columns={{
            Name: ({ policyName = "" }) => (
              <PageLink to={policyPath(policyName)}>{policyName}</PageLink>
            ),
            Uses: ({ useCount }) => useCount,
            Changed: ({ changedDate }) => <Time at={changedDate} />,
            Created: ({ createdDate }) => <Time at={createdDate} />,
          }}
        />
      )}
    </Loaded>
  );
}

export function HeldPolicies({
  holder,
  of,
}: {
  readonly holder: string;
  readonly of: Holder;
}): ReactNode {
  const items = [
    ...of.attachedPolicies.map((policyName) => ({ policyName, owner: undefined })),
    ...of.ownPolicies.map((policyName) => ({ policyName, owner: holder })),
  ];
  const actions = (
    <>
      {useCan("PutPolicy", holder) === true && (
        <Button href={href(withQuery("/access/new-policy", { holder }))}>Add inline policy</Button>
      )}
      <ChangeButton
        operation="AttachPolicy"
        resource={holder}
        label="Attach policy"
        fields={{ policyName: { label: "Managed policy", input: PolicyInput } }}
        request={({ policyName }) => ({ policyName, holder })}
        success={(_, { policyName }) => `Attached ${policyName}.`}
      />
    </>
  );
  return (
    <ListPanel<(typeof items)[number]>
      title="Policies"
      actions={actions}
      items={items}
      empty="It has no policies of its own."
      textOf={({ policyName, owner = "" }) => `${policyName} ${owner}`}
      columns={{
        Name: ({ policyName, owner }) => (
          <PageLink to={policyPath(policyName, owner)}>{policyName}</PageLink>
        ),
        Type: ({ owner }) => (owner === undefined ? "Managed" : "Inline"),
        Actions: ({ policyName, owner }) =>
          owner === undefined && (
            <ChangeButton
              operation="DetachPolicy"
              resource={holder}
              label="Detach"
              title={`Detach ${policyName}`}
              variant="inline-link"
              request={() => ({ policyName, holder })}
              success={`Detached ${policyName}.`}
            >
              It stops applying to {holder} immediately.
            </ChangeButton>
          ),
      }}
    />
  );
}

function crumbsOf(holder: string | undefined): Crumb[] {
  if (holder === undefined) return accessCrumbs("policies");
  return [...accessCrumbs("principals"), { text: holder, path: holderPath(holder) }];
}

export function PolicyPage(): ReactNode {
  const [policyName] = useParameter("name");
  const holder = unlessEmpty(useParameter("holder")[0]);
  const navigate = useNavigate();
  const query = useCall("DescribePolicy", { policyName, holder });
  const resource = holder ?? `policy/${policyName}`;
  const parents = crumbsOf(holder);
  const remove = (
    <ChangeButton
      operation="DeletePolicy"
      resource={resource}
      label="Delete"
      title={`Delete ${policyName}`}
      phrase={policyName}
      request={() => ({ policyName, holder })}
      success={`Deleted ${policyName}.`}
      onSuccess={() => {
        markSaved();
        void navigate(parents.at(-1)?.path ?? "/access");
      }}
    >
      This cannot be undone. A managed policy must be detached everywhere first.
    </ChangeButton>
  );
  return (
    <Page
      key={resource + policyName}
      title={policyName}
      description={query.data?.policy?.arn}
      parents={parents}
      actions={query.data && remove}
    >
      <Loaded query={query}>
        {({ policy, policyDocument: stored }) => (
          <PolicyPanel
            title={holder === undefined ? "Managed policy" : "Inline policy"}
            kind="identity"
            stored={stored}
            description={`A change applies immediately to ${holder ?? `every principal and group that uses it (${policy?.useCount ?? 0})`}.`}
            operation="PutPolicy"
            resource={resource}
            request={(policyDocument) => ({ policyName, policyDocument, holder })}
          />
        )}
      </Loaded>
    </Page>
  );
}

/** PutPolicy replaces a policy of the same name, so the page looks for one first. */
function useNameStatus(
  name: string,
  holder: string | undefined,
): "checking" | "free" | "taken" | "unknown" {
  const policyName = useDebounced(name, 300);
  const { isSuccess, error } = useCall(
    "DescribePolicy",
    { policyName, holder },
    { enabled: policyName !== "" },
  );
  if (policyName !== name) return "checking";
  if (isSuccess) return "taken";
  if (error === null) return "checking";
  return codeOf(error) === "access_denied" ? "unknown" : "free";
}

const nameWarnings: Readonly<Record<string, string>> = {
  taken: "A policy with this name exists. Choose another name, or edit that policy.",
  unknown: "You may not check whether a policy has this name. If one does, it is replaced.",
};

export function NewPolicyPage(): ReactNode {
  const holder = unlessEmpty(useParameter("holder")[0]);
  const navigate = useNavigate();
  const form = useForm({
    policyName: { label: "Name", description: "Letters, digits and + = , . @ _ -" },
  });
  const { policyName } = form.values;
  const [policyDocument, setDocument] = useState("");
  const name = useNameStatus(policyName, holder);
  const save = useChange("PutPolicy", {
    errors: "inline",
    success: `Created ${policyName}.`,
    onSuccess: () => {
      markSaved();
      void navigate(policyPath(policyName, holder), { replace: true });
    },
  });
  useUnsaved(policyDocument === "" ? "none" : "unsaved");
  const isReady = policyDocument !== "" && ["free", "unknown"].includes(name);
  return (
    <Page title="Create policy" parents={crumbsOf(holder)}>
      <Panel title={holder === undefined ? "Managed policy" : `Inline policy of ${holder}`}>
        <SpaceBetween size="m">
          {form.inputs}
          {name in nameWarnings && <Alert type="warning">{nameWarnings[name]}</Alert>}
          <PolicyEditor kind="identity" value={policyDocument} onChange={setDocument} />
          {save.error && <ErrorAlert error={save.error} />}
          <Button
            variant="primary"
            disabled={!isReady}
            loading={save.isPending}
            onClick={() => void save.run({ policyName, policyDocument, holder })}
          >
            Create policy
          </Button>
        </SpaceBetween>
      </Panel>
    </Page>
  );
}
