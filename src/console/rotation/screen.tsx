// Rotation: the region's rotations and functions, the history of one, and the wizard.
import Button from "@cloudscape-design/components/button";
import SegmentedControl from "@cloudscape-design/components/segmented-control";
import { useState, type ReactNode } from "react";
import { Route, Routes, useNavigate } from "react-router";
import { Redirect } from "../ui/redirect.tsx";
import { useCall, usePaged } from "../ui/calls.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { unlessEmpty } from "../../base/unless-empty.ts";
import { useForm } from "../ui/form.tsx";
import { secretPath } from "../ui/links.ts";
import { SecretInput } from "../ui/name-inputs.tsx";
import { Page } from "../ui/page.tsx";
import { PagedTable } from "../ui/paged-table.tsx";
import { columnsOf, ListPanel } from "../ui/panels.tsx";
import { Secondary } from "../ui/text.tsx";
import { PermittedTabs } from "../ui/permitted-tabs.tsx";
import { useParameter } from "../ui/search.ts";
import { Empty, Loaded } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import type { RotationSummary } from "../../generated/public-contract.ts";
import { DetailsPage } from "./details.tsx";
import { useMayRotate } from "./permitted-functions.ts";
import { Deadline, purposeOf, RotationLink, RotationState } from "./summary.tsx";
import { WizardPage } from "./wizard.tsx";

const tabs = [
  { id: "secrets", label: "Secrets", needs: "ListRotations", content: <Rotations /> },
  { id: "functions", label: "Functions", needs: "ListRotationFunctions", content: <Functions /> },
] as const;

export function Screen(): ReactNode {
  const lists = (
    <Page
      title="Rotation"
      description="Credentials that Holdfast changes at their target, on a schedule."
      actions={<SetUp />}
    >
      <PermittedTabs tabs={tabs} />
    </Page>
  );
  return (
    <Routes>
      <Route index element={lists} />
      <Route path="secret/*" element={<DetailsPage />} />
      <Route path="configure/*" element={<WizardPage />} />
      <Route path="*" element={<Redirect to="/rotation" />} />
    </Routes>
  );
}

function SetUp(): ReactNode {
  const navigate = useNavigate();
  const [isOpen, setOpen] = useState(false);
  const form = useForm({ name: { label: "Secret", input: SecretInput } });
  if (useMayRotate() !== true) return null;
  return (
    <>
      <Button
        variant="primary"
        onClick={() => {
          setOpen(true);
        }}
      >
        Set up rotation
      </Button>
      {isOpen && (
        <Dialog
          title="Set up rotation"
          action="Continue"
          disabled={!form.isComplete}
          onConfirm={() => void navigate(secretPath(form.values.name, "/rotation/configure"))}
          onDismiss={() => {
            setOpen(false);
          }}
        >
          {form.inputs}
        </Dialog>
      )}
    </>
  );
}

const views = [
  { id: "all", text: "All", empty: "No secret is rotated yet" },
  { id: "failed", text: "Failed", empty: "No rotation has failed" },
  { id: "overdue", text: "Overdue", empty: "No rotation is overdue" },
] as const;

const columns = columnsOf<RotationSummary>({
  Secret: ({ name = "" }) => <RotationLink name={name} />,
  "Latest run": (each) => (
    <>
      <RotationState of={each} />
      {["failed", "running"].includes(each.state ?? "") && <Secondary>{each.problem}</Secondary>}
    </>
  ),
  "Last rotated": ({ lastRotatedDate }) => <Time at={lastRotatedDate} />,
  "Next attempt": ({ dueDate }) => <Time at={dueDate} />,
  Deadline: (each) => <Deadline of={each} />,
}).map((column, at) => ({ ...column, minWidth: 140, ...(at < 2 && { width: "28%" }) }));

function Rotations(): ReactNode {
  const [shown, show] = useParameter("show");
  const view = views.find(({ id }) => id === shown) ?? views[0];
  const request = { failed: view.id === "failed", overdue: view.id === "overdue", maxResults: 25 };
  const paged = usePaged("ListRotations", request, ({ rotations }) => rotations, {
    refetchMs: 5000,
  });
  return (
    <PagedTable
      paged={paged}
      label="rotations"
      trackBy={({ name = "" }) => name}
      columnDefinitions={columns}
      wrapLines
      empty={<Empty title={view.empty} />}
      filter={
        <SegmentedControl
          label="Show"
          options={views}
          selectedId={view.id}
          onChange={({ detail }) => {
            show(detail.selectedId);
          }}
        />
      }
    />
  );
}

const functionFields = {
  name: { label: "Name", description: "A function of the same name is replaced." },
  kind: {
    label: "Protocol",
    choices: [
      { value: "url", label: "AWS Lambda events over HTTPS" },
      { value: "grpc", label: "gRPC" },
    ],
  },
  address: { label: "Address", description: "A URL, or host:port for gRPC" },
  authorities: {
    label: "CA certificates",
    description: "In PEM",
    kind: "multiline",
    optional: true,
  },
} as const;

function Functions(): ReactNode {
  const register = (
    <ChangeButton
      operation="RegisterRotationFunction"
      label="Register function"
      fields={functionFields}
      success="Registered the function."
      request={({ name, kind, address, authorities }) => ({
        name,
        [kind]: address,
        authorities: unlessEmpty(authorities),
      })}
    />
  );
  return (
    <Loaded query={useCall("ListRotationFunctions", {})}>
      {({ functions }) => (
        <ListPanel
          title="Functions"
          actions={register}
          items={functions}
          textOf={({ name = "" }) => name}
          empty="There are no functions."
          columns={{
            Name: ({ name }) => name,
            Type: ({ name, builtin }) => (name === builtin ? "Built in" : "Registered"),
            "What it does": (each) => <span className="wrap">{purposeOf(each)}</span>,
            Actions: ({ name = "", builtin }) =>
              name !== builtin && (
                <ChangeButton
                  operation="RemoveRotationFunction"
                  label="Remove"
                  title={`Remove ${name}`}
                  variant="inline-link"
                  request={() => ({ name })}
                  success={`Removed ${name}.`}
                >
                  Secrets that use it do not rotate until they get another function.
                </ChangeButton>
              ),
          }}
        />
      )}
    </Loaded>
  );
}
