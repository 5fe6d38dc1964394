// The rotation of one secret: its settings, what is wrong, and its recent runs.
import { isOvertaken } from "../../features/rotation/shared/rotation-hazards.ts";
import { ReplicaNotice } from "../ui/replica-notice.tsx";
import { usePrimaryElsewhere } from "../ui/standby.ts";
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ReactNode } from "react";
import type { DescribeRotationResponse, RotationSummary } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { href, secretPath, useSecretName } from "../ui/links.ts";
import { Actions, Page } from "../ui/page.tsx";
import { Properties, Panel } from "../ui/panels.tsx";
import { PageLink } from "../ui/text.tsx";
import { Empty, Loaded, Permitted } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { ObjectionsPanel, RetryDialog, RotateNowDialog } from "./objections.tsx";
import { usePermittedFunctions } from "./permitted-functions.ts";
import {
  CheckResult,
  Deadline,
  functionName,
  isRetrying,
  RotationState,
  scheduleOf,
} from "./summary.tsx";
import { Runs, stepNames } from "./timeline.tsx";

const risk = "The target may already have the new value, and then rejects the current one.";

export function DetailsPage(): ReactNode {
  const secretId = useSecretName();
  const mayDescribe = useCan("DescribeRotation", secretId);
  const query = useCall(
    "DescribeRotation",
    { secretId },
    { enabled: mayDescribe === true, refetchMs: 10_000 },
  );
  const { rotation, rotationLambdaArn } = query.data ?? {};
  // Steps change no value, so Watch does not report them.
  useCall(
    "DescribeRotation",
    { secretId },
    { enabled: rotation?.state === "running", refetchMs: 1000 },
  );
  const isReplica = usePrimaryElsewhere(secretId) !== undefined;
  const configure = usePermittedFunctions(secretId).mayConfigure && !isReplica && (
    <Button href={href(secretPath(secretId, "/rotation/configure"))}>
      {rotationLambdaArn === undefined ? "Set up rotation" : "Edit"}
    </Button>
  );
  const actions = rotationLambdaArn !== undefined && !isReplica && (
    <>
      {configure}
      <RotationActions secretId={secretId} of={rotation ?? {}} />
    </>
  );
  return (
    <Page
      key={secretId}
      title={secretId}
      parents={[{ text: "Rotation", path: "/rotation" }]}
      actions={actions}
    >
      <ReplicaNotice secretId={secretId} />
      <Permitted if={mayDescribe} to="see this rotation">
        <Loaded query={query}>
          {(response) =>
            rotationLambdaArn === undefined ? (
              <Container>
                <Empty title="This secret is not rotated" action={configure} />
              </Container>
            ) : (
              <Details {...{ secretId, response, isReplica }} />
            )
          }
        </Loaded>
      </Permitted>
    </Page>
  );
}

interface SummaryProps {
  readonly secretId: string;
  readonly of: RotationSummary;
}

function RotationActions({ secretId, of }: SummaryProps): ReactNode {
  const shared = { resource: secretId, request: () => ({ secretId }) };
  const isUnfinished = ["running", "failed"].includes(of.state ?? "");
  const mayRotate = useCan("RotateSecret", secretId) === true;
  const [isRotating, setRotating] = useState(false);
  return (
    <>
      <ChangeButton
        {...shared}
        operation="CheckRotation"
        label="Check"
        title="Check the rotation"
        result={(result) => <CheckResult {...result} />}
      >
        The check tries what the rotation needs at its target. It does not change the credential.
      </ChangeButton>
      {of.enabled === true && (
        <ChangeButton
          {...shared}
          operation="CancelRotateSecret"
          label="Turn off"
          title="Turn rotation off"
          success="Turned rotation off."
        >
          The secret keeps its value, and its settings for later.{" "}
          {isUnfinished && `The unfinished run is cancelled. ${risk}`}
        </ChangeButton>
      )}
      {mayRotate && !isUnfinished && (
        <Button
          variant="primary"
          onClick={() => {
            setRotating(true);
          }}
        >
          Rotate now
        </Button>
      )}
      {isRotating && (
        <RotateNowDialog
          secretId={secretId}
          isEnabled={of.enabled === true}
          onClose={() => {
            setRotating(false);
          }}
        />
      )}
    </>
  );
}

function Details({
  secretId,
  response,
  isReplica,
}: {
  readonly secretId: string;
  readonly response: DescribeRotationResponse;
  readonly isReplica: boolean;
}): ReactNode {
  const { rotation = {}, rotationLambdaArn = "", rotationRules, timelines } = response;
  const isStuck =
    isRetrying(rotation) ||
    isOvertaken(rotation) ||
    ["failed", "cancelled"].includes(rotation.state ?? "");
  return (
    <SpaceBetween size="l">
      {isStuck && <Trouble secretId={secretId} of={rotation} isReplica={isReplica} />}
      <Panel title="Settings">
        <Properties
          of={{
            Secret: <PageLink to={secretPath(secretId)}>{secretId}</PageLink>,
            Function: functionName(rotationLambdaArn),
            "Schedule (UTC)": scheduleOf(rotationRules),
            "Latest run": <RotationState of={rotation} />,
            "Last rotated": <Time at={rotation.lastRotatedDate} />,
            "Next attempt": <Time at={rotation.dueDate} format="exact" />,
            Deadline: <Deadline of={rotation} />,
          }}
        />
      </Panel>
      {/* The end of a run may add or remove an objection, so the key starts a new search. */}
      {!isReplica && <ObjectionsPanel key={rotation.state} secretId={secretId} />}
      <Runs timelines={timelines} hasRun={rotation.state !== undefined} />
    </SpaceBetween>
  );
}

function Trouble({
  secretId,
  of,
  isReplica,
}: SummaryProps & { readonly isReplica: boolean }): ReactNode {
  const [isAsking, setAsking] = useState(false);
  const step = stepNames[of.step ?? ""] ?? "";
  const headers: Readonly<Record<string, string>> = {
    failed: `The rotation failed at the step "${step}"`,
    running: "An attempt failed, and the rotation is being retried",
    cancelled: `The rotation was cancelled at the step "${step}"`,
    abandoned: "The last rotation failed, and was then abandoned",
  };
  const Retry = isOvertaken(of) ? RotateNowDialog : RetryDialog;
  const actions = (
    <Actions>
      {useCan(isOvertaken(of) ? "RotateSecret" : "RetryRotation", secretId) === true && (
        <Button
          onClick={() => {
            setAsking(true);
          }}
        >
          Retry now
        </Button>
      )}
      {isAsking && (
        <Retry
          secretId={secretId}
          action="Retry now"
          isEnabled={of.enabled === true}
          onClose={() => {
            setAsking(false);
          }}
        />
      )}
      {!isOvertaken(of) && (
        <ChangeButton
          operation="AbandonRotation"
          resource={secretId}
          label="Abandon"
          title="Abandon the run"
          request={() => ({ secretId })}
          success="Abandoned the run."
        >
          {risk} Prefer a retry. The schedule is kept.
        </ChangeButton>
      )}
    </Actions>
  );
  return (
    <Alert
      type={of.state === "failed" ? "error" : "warning"}
      header={headers[of.state ?? ""]}
      action={!isReplica && actions}
    >
      <span className="wrap">{of.problem ?? risk}</span>
    </Alert>
  );
}
