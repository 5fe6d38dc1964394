// Why a request is allowed or denied: the simulator, and the explanation of a real denial.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import SpaceBetween from "@cloudscape-design/components/space-between";
import TextContent from "@cloudscape-design/components/text-content";
import { useState, type ReactNode } from "react";
import { useParams } from "react-router";
import { policyActions } from "../../contract/operations.ts";
import type { TestAccessRequest } from "../../generated/public-contract.ts";
import { queryClient, useCall } from "../ui/calls.ts";
import { breakable } from "../ui/breakable.tsx";
import { useCan } from "../ui/can.ts";
import { Copyable } from "../ui/change-button.tsx";
import { pairsIn, useForm, type InputProps } from "../ui/form.tsx";
import { unlessEmpty } from "../../base/unless-empty.ts";
import { HolderInput, whoNamed } from "../ui/holders.tsx";
import { NameInput, SecretInput } from "../ui/name-inputs.tsx";
import { notifyError } from "../ui/notifications.tsx";
import { Page } from "../ui/page.tsx";
import { Properties, Panel } from "../ui/panels.tsx";
import { useParameter } from "../ui/search.ts";
import { Empty, Loaded } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";

const actions = policyActions.map(({ action }) => action).sort();

function ActionInput(props: InputProps): ReactNode {
  return <NameInput {...props} names={actions} />;
}

function Reasons({
  verdict,
  reasons,
}: {
  readonly verdict: "Allowed" | "Denied";
  readonly reasons: readonly string[];
}): ReactNode {
  const [decision, ...statements] = reasons;
  return (
    <div className="wrap">
      <SpaceBetween size="m">
        <Alert type={verdict === "Allowed" ? "success" : "error"} header={verdict}>
          {breakable(decision ?? "", /(?<=[:/])/)}
        </Alert>
        {statements.length > 0 && (
          <TextContent>
            <h3>Statements on this action</h3>
            <ul>
              {statements.map((reason, at) => (
                <li key={at}>{reason}</li>
              ))}
            </ul>
          </TextContent>
        )}
      </SpaceBetween>
    </div>
  );
}

export function Simulator(): ReactNode {
  const form = useForm({
    principal: { label: "Principal", input: HolderInput, initial: useParameter("principal")[0] },
    action: { label: "Action", input: ActionInput, initial: "secretsmanager:GetSecretValue" },
    resource: {
      label: "Resource",
      description: "A secret's name, or an ARN",
      optional: true,
      input: SecretInput,
    },
    context: {
      label: "Condition keys",
      description: "One key=value on each line",
      kind: "pairs",
      optional: true,
      placeholder: "aws:SourceIp=10.0.0.1",
    },
  });
  const [request, setRequest] = useState<TestAccessRequest>();
  const simulate = async (): Promise<void> => {
    const { action, resource, context } = form.values;
    const principal = await whoNamed(form.values.principal);
    setRequest({ principal, action, resource: unlessEmpty(resource), context: pairsIn(context) });
    void queryClient.resetQueries({ queryKey: ["TestAccess"] });
  };
  return (
    <ColumnLayout columns={2}>
      <Panel
        title="Request"
        description="It is evaluated against the stored policies, and not carried out."
      >
        <form
          onSubmit={(event) => {
            event.preventDefault();
            if (form.isComplete) simulate().catch(notifyError);
          }}
        >
          <SpaceBetween size="m">
            {form.inputs}
            <Button variant="primary" disabled={!form.isComplete}>
              Simulate
            </Button>
          </SpaceBetween>
        </form>
      </Panel>
      <Panel title="Decision">
        <div role="status">
          {request === undefined ? (
            <Empty title="No request yet">Describe one to see which statements decide it.</Empty>
          ) : (
            <Simulated request={request} />
          )}
        </div>
      </Panel>
    </ColumnLayout>
  );
}

function Simulated({ request }: { readonly request: TestAccessRequest }): ReactNode {
  return (
    <Loaded query={useCall("TestAccess", request)}>
      {({ allowed, reasons }) => (
        <Reasons verdict={allowed === true ? "Allowed" : "Denied"} reasons={reasons} />
      )}
    </Loaded>
  );
}

export function DecisionPage(): ReactNode {
  const decisionId = useParams()["*"] ?? "";
  const isAllowed = useCan("ExplainDecision");
  const query = useCall("ExplainDecision", { decisionId }, { enabled: isAllowed === true });
  return (
    <Page title="Why a request was denied">
      {isAllowed === false ? (
        <Alert header="Ask an administrator">
          The explanation quotes policies, so it needs the permission holdfast:ExplainDecision. Send
          this link soon, because only recent denials are kept:{" "}
          <Copyable label="link" text={location.href} />
        </Alert>
      ) : (
        <Loaded query={query}>
          {({ decidedDate, reasons }) => (
            <Panel title="Decision">
              <SpaceBetween size="l">
                <Properties
                  of={{ ID: decisionId, Time: <Time at={decidedDate} format="exact" /> }}
                  columns={2}
                />
                <Reasons verdict="Denied" reasons={reasons} />
              </SpaceBetween>
            </Panel>
          )}
        </Loaded>
      )}
    </Page>
  );
}
