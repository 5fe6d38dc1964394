// Shows the objections to rotating a secret, on its page and before a rotation on demand.
import Button from "@cloudscape-design/components/button";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { useId, type ReactNode } from "react";
import {
  advisoryWarning,
  findMeaning,
  isOpenObjection,
} from "../../features/rotation/shared/objections.ts";
import {
  concerns,
  describeUnchecked,
  findRotationHazards,
  lacksCheck,
  type Start,
} from "../../features/rotation/shared/rotation-hazards.ts";
import type { Hazard } from "../../contract/hazards.ts";
import type {
  CheckRotationResponse,
  RotationFinding,
  RotationObjection,
} from "../../generated/public-contract.ts";
import { read } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { passHazards } from "../ui/consent.ts";
import { Dialog } from "../ui/dialog.tsx";
import { secretPath } from "../ui/links.ts";
import { Panel } from "../ui/panels.tsx";
import { Loaded } from "../ui/states.tsx";
import { PageLink, Secondary } from "../ui/text.tsx";

interface Props {
  readonly secretId: string;
}

/** The search reads every secret that the user may read, so it is repeated only on request. */
function useObjections(secretId: string): UseQueryResult<CheckRotationResponse> {
  const request = { secretId, objectionsOnly: true };
  return useQuery({
    enabled: useCan("CheckRotation", secretId) === true,
    queryKey: ["objections", useId(), secretId],
    queryFn: ({ signal }) => read("CheckRotation", request, signal),
    staleTime: "static",
    gcTime: 0,
  });
}

export function ObjectionsPanel({ secretId }: Props): ReactNode {
  const query = useObjections(secretId);
  if (useCan("CheckRotation", secretId) === false) return null;
  const again = (
    <Button iconName="refresh" loading={query.isFetching} onClick={() => void query.refetch()}>
      Search again
    </Button>
  );
  return (
    <Panel
      title="Objections"
      description="These are the reasons not to rotate now, as far as you may read."
      actions={again}
    >
      <Loaded query={query}>{({ findings }) => <Objections findings={findings} />}</Loaded>
    </Panel>
  );
}

function Objections({ findings }: { readonly findings: readonly RotationFinding[] }): ReactNode {
  const gaps = findings.filter((each) => each.verdict !== "works" && !each.objection);
  return (
    <SpaceBetween size="s">
      {!findings.some(isOpenObjection) && (
        <StatusIndicator type="success">No objection holds this rotation.</StatusIndicator>
      )}
      {findings.map(
        ({ objection, sentence = "" }) =>
          objection && <Objection key={sentence} objection={objection} sentence={sentence} />,
      )}
      {gaps.map(({ sentence }) => (
        <Secondary key={sentence}>{sentence}</Secondary>
      ))}
    </SpaceBetween>
  );
}

function Objection({
  objection,
  sentence,
}: {
  readonly objection: RotationObjection;
  readonly sentence: string;
}): ReactNode {
  const { isAccepted, isAdvisory, acceptAs, secret } = objection;
  if (isAccepted) return <Secondary>{sentence}</Secondary>;
  const remedy = findMeaning(objection)?.remedy;
  return (
    <div className="wrap">
      <StatusIndicator type="warning">
        {isAdvisory ? "May lock a program out:" : "Holds the schedule:"}
      </StatusIndicator>{" "}
      {sentence}{" "}
      {secret !== undefined && <PageLink to={secretPath(secret)}>Open {secret}</PageLink>}
      {remedy && !sentence.includes(remedy) && <Secondary>{remedy}</Secondary>}
      {isAdvisory && <Secondary>{advisoryWarning}</Secondary>}
      {!isAdvisory && acceptAs !== undefined && (
        <Secondary>
          To accept it, open the environment that has this login, and choose Rotate on a variable
          that uses it. Enter {acceptAs} under &quot;Accepted objections&quot;.
        </Secondary>
      )}
    </div>
  );
}

interface DialogProps extends Props {
  readonly onClose: () => void;
}

export function RotateNowDialog({
  secretId,
  isEnabled,
  action = "Rotate now",
  onClose,
}: DialogProps & { readonly isEnabled: boolean; readonly action?: string }): ReactNode {
  const rotate = useChange("RotateSecret", {
    errors: "inline",
    success: "Started the rotation.",
    onSuccess: onClose,
  });
  return (
    <StartDialog
      secretId={secretId}
      action={action}
      change={rotate}
      start="now"
      onConfirm={(accepted) =>
        void rotate.run(
          accepted.then((hazards) => ({ secretId, requireRelinked: hazards.length === 0 })),
        )
      }
      onClose={onClose}
    >
      The credential changes now, and applications must read the new value.{" "}
      {!isEnabled && "This also turns rotation on again."}
    </StartDialog>
  );
}

export function RetryDialog({ secretId, onClose }: DialogProps): ReactNode {
  const retry = useChange("RetryRotation", {
    errors: "inline",
    success: "Resumed the rotation.",
    onSuccess: onClose,
  });
  return (
    <StartDialog
      secretId={secretId}
      action="Retry now"
      change={retry}
      start="retry"
      onConfirm={(accepted) => void retry.run(accepted.then(() => ({ secretId })))}
      onClose={onClose}
    >
      The rotation resumes now, and applications must then read the new value.
    </StartDialog>
  );
}

interface StartProps extends DialogProps {
  readonly action: string;
  readonly change: { readonly isPending: boolean; readonly error: Error | null };
  readonly start: Start;
  /** The promise resolves once the user has accepted the hazards that it holds. */
  readonly onConfirm: (accepted: Promise<readonly Hazard[]>) => void;
  readonly children: ReactNode;
}

function StartDialog(props: StartProps): ReactNode {
  const { secretId, action, change, start, onConfirm, onClose } = props;
  const mayCheck = useCan("CheckRotation", secretId);
  const query = useObjections(secretId);
  const accept = async (): Promise<readonly Hazard[]> => {
    const hazards = query.data
      ? findRotationHazards(secretId, query.data.findings, start)
      : describeUnchecked(secretId, query.error?.message ?? lacksCheck, start);
    await passHazards(hazards);
    return hazards;
  };
  return (
    <Dialog
      title={action}
      action={action}
      disabled={mayCheck === undefined || query.isLoading}
      change={change}
      onConfirm={() => {
        onConfirm(accept());
      }}
      onDismiss={onClose}
    >
      <div>{props.children}</div>
      {mayCheck === true && (
        <Loaded query={query}>
          {({ findings }) => (
            <Objections findings={findings.filter((each) => concerns(each, start))} />
          )}
        </Loaded>
      )}
    </Dialog>
  );
}
