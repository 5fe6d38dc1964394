// Shows one sync, and lets its owners repair, change, run, pause, resume and delete it.
import Button from "@cloudscape-design/components/button";
import Modal from "@cloudscape-design/components/modal";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useEffect, useEffectEvent, useState, type ReactNode } from "react";
import { describeLeftCopies, describeSelection } from "../../features/syncs/shared/words.ts";
import { call } from "../api.ts";
import { useChecks } from "../ui/can.ts";
import { ChangeSteps } from "../ui/change-button.tsx";
import { useTask } from "../ui/change.ts";
import { useForm } from "../ui/form.tsx";
import { shownName } from "../ui/links.ts";
import { Actions } from "../ui/page.tsx";
import { Properties } from "../ui/panels.tsx";
import { ErrorAlert } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { kinds, listEntered, parseKind, toFields } from "./kinds.ts";
import type { Sync } from "./list.ts";
import { Outcome } from "./outcome.tsx";
import { PlanDialog, PlanForm, usePlan } from "./plan.tsx";
import { describeSelectionFields, toSelection } from "./selection.ts";
import { State } from "./state.tsx";

type Step = "details" | "credential" | "selection" | "resume" | "delete" | "outcome";

interface Props {
  readonly sync: Sync;
  readonly onClose: () => void;
}

type StepProps = Props & { readonly onStep: (step: Step) => void };

export function SyncDialog({ sync, onClose }: Props): ReactNode {
  const [step, onStep] = useState<Step>("details");
  const { prefix, name, destination } = sync;
  if (step === "details") return <Details {...{ sync, onClose, onStep }} />;
  if (step === "outcome") return <Outcome {...{ prefix, name, onClose }} />;
  if (step === "selection") return <ChooseVariables {...{ sync, onClose, onStep }} />;
  if (step === "resume") return <Resume {...{ sync, onClose, onStep }} />;
  if (step === "delete") {
    return (
      <ChangeSteps
        operation="DeleteSync"
        label="Delete"
        title={`Delete the sync ${name} of ${prefix}`}
        isHarmful
        request={() => ({ prefix, name })}
        result={(deleted) => (
          <div className="wrap">
            Deleted the sync. {describeLeftCopies(deleted.sync ?? sync, deleted.ledger)}
          </div>
        )}
        onClose={onClose}
      >
        {destination} will no longer get the changes of {prefix}. The copies stay there.
      </ChangeSteps>
    );
  }
  return (
    <ChangeSteps
      operation="UpdateSync"
      label="Replace"
      title={`Replace the credential of the sync ${name}`}
      fields={toFields("credential", kinds[parseKind(destination) ?? "github"].credential)}
      request={(values) => ({
        prefix,
        name,
        credential: listEntered("credential", values).join(" "),
      })}
      onSuccess={() => {
        onStep("outcome");
      }}
      // This is also called on success, just before `onSuccess`.
      onClose={() => {
        onStep("details");
      }}
    >
      The server tries it at {destination} first. Afterwards, revoke the old one there.
    </ChangeSteps>
  );
}

function ChooseVariables({ sync, onClose, onStep }: StepProps): ReactNode {
  const { prefix, name, destination, url } = sync;
  const form = useForm(describeSelectionFields(sync.selection));
  const selection = toSelection(form.values);
  const planning = usePlan((fields) => call("UpdateSync", { prefix, name, selection, ...fields }));
  const title = `Choose the variables of the sync ${name}`;
  if (planning.plan) {
    return (
      <PlanDialog
        {...{ title, destination, url, planning, onClose }}
        action="Save"
        onBack={planning.discard}
        onAccepted={() => {
          onStep("outcome");
        }}
      />
    );
  }
  return (
    <PlanForm {...{ title, planning, onClose }} isComplete={selection !== undefined}>
      {form.inputs}
    </PlanForm>
  );
}

function Resume({ sync, onClose, onStep }: StepProps): ReactNode {
  const { prefix, name, destination, url } = sync;
  const planning = usePlan((fields) => call("ResumeSync", { prefix, name, ...fields }));
  const load = useEffectEvent(planning.load);
  useEffect(() => {
    load({ adopt: false });
  }, []);
  return (
    <PlanDialog
      {...{ destination, url, planning, onClose }}
      title={`Resume the sync ${name} of ${prefix}`}
      action="Resume"
      onAccepted={() => {
        onStep("outcome");
      }}
    />
  );
}

function Details({ sync, onClose, onStep }: StepProps): ReactNode {
  const { prefix, name, state, cause } = sync;
  const task = useTask();
  const run = async (): Promise<void> => {
    await call("RunSync", { prefix, name });
    onStep("outcome");
  };
  const open = (step: Step) => () => {
    onStep(step);
  };
  const pause = () => call("PauseSync", { prefix, name });
  const controls = [
    ["UpdateSync", "Replace credential", open("credential"), true],
    ["UpdateSync", "Choose variables", open("selection"), true],
    ["RunSync", "Run now", () => void task.run(run), state !== "paused"],
    ["PauseSync", "Pause", () => void task.run(pause), state !== "paused"],
    ["ResumeSync", "Resume", open("resume"), state === "paused" || state === "failing"],
    ["DeleteSync", "Delete", open("delete"), true],
  ] as const;
  const allowed = useChecks(controls.map(([operation]) => [operation, undefined, { prefix }]));
  const buttons = controls
    .filter(([, , , applies], at) => applies && allowed[at] === true)
    .map(([, label, onClick]) => (
      <Button key={label} disabled={task.isPending} onClick={onClick}>
        {label}
      </Button>
    ));
  return (
    <Modal
      visible
      header={`Sync ${name} of ${prefix}`}
      size="large"
      footer={buttons.length > 0 && <Actions>{buttons}</Actions>}
      onDismiss={onClose}
    >
      <SpaceBetween size="m">
        {task.error && <ErrorAlert error={task.error} />}
        <State sync={sync} />
        {cause !== undefined && <div className="wrap">{cause}</div>}
        <Properties columns={3} of={describeFacts(sync)} />
      </SpaceBetween>
    </Modal>
  );
}

function describeFacts(sync: Sync): Record<string, ReactNode> {
  const { destination, url, credentialGivenBy, repaired } = sync;
  return {
    Destination: url === undefined ? destination : `${destination} at ${url}`,
    "Last compared": <Time at={sync.comparedDate} />,
    Variables: sync.selection && describeSelection(sync.selection),
    "Credential given by": credentialGivenBy && shownName(credentialGivenBy),
    "Credential expires": <Time at={sync.credentialExpiresDate} />,
    ...(repaired.length > 0 && {
      "Edited there, and written again": (
        <>
          {repaired.join(", ")}, <Time at={sync.repairedDate} />
        </>
      ),
    }),
  };
}
