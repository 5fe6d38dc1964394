// Shows the objections to rotating a secret, on its page and before a rotation on demand.
import Button from "@cloudscape-design/components/button";
import Checkbox from "@cloudscape-design/components/checkbox";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { useId, useState, type ReactNode } from "react";
import {
  advisoryWarning,
  concernsRetry,
  findMeaning,
  isOpenObjection,
} from "../../features/rotation/shared/objections.ts";
import type {
  CheckRotationResponse,
  RotationFinding,
  RotationObjection,
} from "../../generated/public-contract.ts";
import { read } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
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
  onClose,
}: DialogProps & { readonly isEnabled: boolean }): ReactNode {
  const rotate = useChange("RotateSecret", {
    errors: "inline",
    success: "Started the rotation.",
    onSuccess: onClose,
  });
  return (
    <StartDialog
      secretId={secretId}
      action="Rotate now"
      change={rotate}
      onConfirm={() => void rotate.run({ secretId, requireRelinked: true })}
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
      isRelevant={concernsRetry}
      onConfirm={() => void retry.run({ secretId })}
      onClose={onClose}
    >
      The rotation resumes now, and applications must then read the new value.
    </StartDialog>
  );
}

interface StartProps extends DialogProps {
  readonly action: string;
  readonly change: { readonly isPending: boolean; readonly error: Error | null };
  readonly isRelevant?: (finding: RotationFinding) => boolean;
  readonly onConfirm: () => void;
  readonly children: ReactNode;
}

/** Needs the user's consent if there is an objection, or if the search for them has failed. */
function StartDialog(props: StartProps): ReactNode {
  const { secretId, action, change, isRelevant = () => true, onConfirm, onClose } = props;
  const mayCheck = useCan("CheckRotation", secretId);
  const query = useObjections(secretId);
  const [isAgreed, setAgreed] = useState(false);
  const needsConsent =
    query.isError || query.data?.findings.filter(isRelevant).some(isOpenObjection) === true;
  return (
    <Dialog
      title={action}
      action={action}
      disabled={mayCheck === undefined || query.isLoading || (needsConsent && !isAgreed)}
      change={change}
      onConfirm={onConfirm}
      onDismiss={onClose}
    >
      <div>{props.children}</div>
      {mayCheck === true && (
        <Loaded query={query}>
          {({ findings }) => <Objections findings={findings.filter(isRelevant)} />}
        </Loaded>
      )}
      {needsConsent && (
        <Checkbox
          checked={isAgreed}
          onChange={({ detail }) => {
            setAgreed(detail.checked);
          }}
        >
          Rotate anyway
        </Checkbox>
      )}
    </Dialog>
  );
}
