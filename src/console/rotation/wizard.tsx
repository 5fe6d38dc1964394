// Sets up or edits a rotation: function, schedule, a check at the target, and a review.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { skipToken, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { useNavigate } from "react-router";
import {
  describeUnchecked,
  findRotationHazards,
  lacksCheck,
} from "../../features/rotation/shared/rotation-hazards.ts";
import type { RequestOf } from "../api.ts";
import { passHazards } from "../ui/consent.ts";
import type {
  CheckRotationRequest,
  CheckRotationResponse,
  DescribeRotationResponse,
} from "../../generated/public-contract.ts";
import { read, useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { useForm, type Form } from "../ui/form.tsx";
import { GuardedWizard } from "../ui/guarded-wizard.tsx";
import { secretPath, useSecretName } from "../ui/links.ts";
import { Page } from "../ui/page.tsx";
import { Properties, Panel } from "../ui/panels.tsx";
import { PageLink } from "../ui/text.tsx";
import { ErrorAlert, Loaded, Loading, Permitted } from "../ui/states.tsx";
import { markSaved, useUnsaved } from "../ui/unsaved.tsx";
import { usePermittedFunctions } from "./permitted-functions.ts";
import { NextDates, useSchedule, type Schedule } from "./schedule-step.tsx";
import { CheckResult, functionName, purposeOf, scheduleOf } from "./summary.tsx";

export function WizardPage(): ReactNode {
  const secretId = useSecretName();
  const details = secretPath(secretId, "/rotation/secret");
  const parents = [
    { text: "Rotation", path: "/rotation" },
    { text: secretId, path: details },
  ];
  const { mayConfigure } = usePermittedFunctions(secretId);
  const query = useCall("DescribeRotation", { secretId }, { enabled: mayConfigure === true });
  return (
    <Page key={secretId} title={`Rotation of ${secretId}`} crumb="Configure" parents={parents}>
      <Permitted if={mayConfigure} to="configure this rotation">
        <Loaded query={query}>
          {(stored) => (
            <SpaceBetween size="l">
              {["running", "failed"].includes(stored.rotation?.state ?? "") && (
                <Alert type="warning" header="The latest run is unfinished">
                  New settings may be rejected until you{" "}
                  <PageLink to={details}>retry or abandon it</PageLink>.
                </Alert>
              )}
              <Steps key="steps" secretId={secretId} stored={stored} />
            </SpaceBetween>
          )}
        </Loaded>
      </Permitted>
    </Page>
  );
}

/** A user who may not list the functions types a name. */
function useFunctionForm(
  secretId: string,
  { rotationLambdaArn = "" }: DescribeRotationResponse,
): Form<"name"> {
  const choices = usePermittedFunctions(secretId).functions?.map((each) => ({
    value: each.name ?? "",
    label: each.name ?? "",
    description: purposeOf(each),
  }));
  const field = {
    label: "Function",
    description:
      "A database function reads engine, host, username and password from the secret's JSON value.",
    initial: functionName(rotationLambdaArn),
  };
  return useForm({
    name: choices === undefined ? field : { ...field, choices, placeholder: "Choose a function" },
  });
}

const checkStep = 2;

/** The check logs in to the target, so it is repeated only at the user's request. */
function useCheck(
  request: CheckRotationRequest | undefined,
): UseQueryResult<CheckRotationResponse> {
  const mayCheck = useCan("CheckRotation", request?.secretId);
  return useQuery({
    enabled: mayCheck === true,
    queryKey: ["wizard", request],
    queryFn:
      request === undefined ? skipToken : ({ signal }) => read("CheckRotation", request, signal),
    staleTime: "static",
    gcTime: 0,
  });
}

interface StepsProps {
  readonly secretId: string;
  readonly stored: DescribeRotationResponse;
}

/** Returns the request once the user has accepted the hazards that the check has found. */
async function acceptHazards(
  request: RequestOf<"RotateSecret">,
  { data: checked, error }: ReturnType<typeof useCheck>,
): Promise<RequestOf<"RotateSecret">> {
  const { secretId, rotateImmediately } = request;
  const start = rotateImmediately ? "now" : "later";
  const hazards = checked
    ? findRotationHazards(secretId, checked.findings, start)
    : describeUnchecked(secretId, error?.message ?? lacksCheck, start);
  await passHazards(hazards);
  return { ...request, requireRelinked: hazards.length === 0 };
}

function Steps({ secretId, stored }: StepsProps): ReactNode {
  const navigate = useNavigate();
  const [step, setStep] = useState(0);
  const chosen = useFunctionForm(secretId, stored);
  const schedule = useSchedule(secretId, stored.rotationRules);
  const target = { secretId, rotationLambdaArn: chosen.values.name };
  const check = useCheck(step >= checkStep ? target : undefined);
  const override = useForm({
    isAccepted: { label: "Continue without a passed check", kind: "checkbox" },
  });
  const leave = (): void => void navigate(secretPath(secretId, "/rotation/secret"));
  const save = useChange("RotateSecret", {
    errors: "inline",
    success: "Saved the rotation settings.",
    onSuccess: () => {
      markSaved();
      leave();
    },
  });
  useUnsaved(chosen.isEdited || schedule.form.isEdited ? "unsaved" : "none");
  const isChecked = check.data?.passed === true || override.values.isAccepted === "on";
  const steps = [
    {
      title: "Function",
      content: <Container>{chosen.inputs}</Container>,
      obstacle: !chosen.isComplete && "Choose a function.",
    },
    {
      title: "Schedule",
      content: (
        <SpaceBetween size="l">
          <Container>{schedule.form.inputs}</Container>
          <NextDates {...schedule} />
        </SpaceBetween>
      ),
      obstacle: !schedule.isValid && "Correct the schedule.",
    },
    {
      title: "Check",
      content: <Check secretId={secretId} query={check} override={override.inputs} />,
      obstacle: !isChecked && "The check has not passed.",
    },
    {
      title: "Review",
      content: (
        <Review
          name={chosen.values.name}
          schedule={schedule}
          check={check.data}
          error={save.error}
        />
      ),
      obstacle: false as const,
    },
  ];
  return (
    <GuardedWizard
      steps={steps}
      step={step}
      onStep={setStep}
      submitButtonText={schedule.request.rotateImmediately ? "Save and rotate" : "Save"}
      isLoadingNextStep={save.isPending}
      onCancel={leave}
      onSubmit={() => void save.run(acceptHazards({ ...target, ...schedule.request }, check))}
    />
  );
}

function Check({
  secretId,
  query,
  override,
}: {
  readonly secretId: string;
  readonly query: UseQueryResult<CheckRotationResponse>;
  readonly override: ReactNode;
}): ReactNode {
  if (useCan("CheckRotation", secretId) === false) {
    return <Panel title="You may not run the check">{override}</Panel>;
  }
  const again = (
    <Button
      formAction="none"
      iconName="refresh"
      disabled={query.isFetching}
      onClick={() => void query.refetch()}
    >
      Check again
    </Button>
  );
  return (
    <Panel
      title="Result"
      description="The function tries what it needs at the target. The credential does not change."
      actions={again}
    >
      <div role="status">
        {query.isFetching ? (
          <Loading>Checking. An unreachable target takes up to 30 seconds.</Loading>
        ) : (
          <SpaceBetween size="m">
            <Loaded query={query}>{(result) => <CheckResult {...result} />}</Loaded>
            {query.data?.passed !== true && override}
          </SpaceBetween>
        )}
      </div>
    </Panel>
  );
}

interface ReviewProps {
  readonly name: string;
  readonly schedule: Schedule;
  readonly check: CheckRotationResponse | undefined;
  readonly error: Error | null;
}

function Review({ name, schedule, check, error }: ReviewProps): ReactNode {
  const passed = check?.complete === true ? "Passed" : "Passed, with steps not tried";
  return (
    <SpaceBetween size="l">
      <Panel title="Settings">
        <Properties
          columns={2}
          of={{
            Function: name,
            "Schedule (UTC)": scheduleOf(schedule.request.rotationRules),
            "First rotation": schedule.request.rotateImmediately
              ? "Now"
              : "Later: the settings are tested now",
            Check: check?.passed === true ? passed : "Not passed",
          }}
        />
      </Panel>
      <NextDates {...schedule} />
      {error && <ErrorAlert error={error} />}
    </SpaceBetween>
  );
}
