// One proposal with its review. Some notes derive from values, so approving follows revealing.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useQuery } from "@tanstack/react-query";
import { useEffect, useState, type ReactNode } from "react";
import type {
  BatchEffect,
  GetProposalResponse,
  Proposal,
} from "../../generated/public-contract.ts";
import {
  describeOwnValues,
  isPlainChange,
} from "../../features/proposals/shared/reviewed-changes.ts";
import { call } from "../api.ts";
import { useBatchEffect } from "../effects/effect.tsx";
import { read } from "../ui/calls.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { useChange, type Change } from "../ui/change.ts";
import { folderPath } from "../ui/folders.ts";
import { href, withQuery } from "../ui/links.ts";
import { Actions, Page } from "../ui/page.tsx";
import { Panel, Properties } from "../ui/panels.tsx";
import { ErrorAlert, Loaded } from "../ui/states.tsx";
import { PageLink, Secondary } from "../ui/text.tsx";
import { plural, Time } from "../ui/time.tsx";
import { shownSeconds, useAutoHide, useTask } from "../values/reveal.ts";
import { Difference } from "./difference.tsx";
import { Outcome } from "./outcome.tsx";
import { usePendingProposals } from "./pending.ts";

export function ProposalPage({ proposalId }: { readonly proposalId: string }): ReactNode {
  const query = useQuery({
    queryKey: ["GetProposal", proposalId],
    queryFn: () => read("GetProposal", { proposalId, withEffect: true, withSettings: true }),
    gcTime: 0,
  });
  const { refetch } = query;
  // The page has no poll of its own: it reloads when the navigation's reports a change.
  const listed = usePendingProposals().data?.items.find((each) => each.proposalId === proposalId);
  useEffect(() => void refetch({ cancelRefetch: false }), [listed, refetch]);
  return (
    <Page title="Proposal" parents={[{ text: "Proposals", path: "/proposals" }]}>
      <Loaded query={query}>
        {(response) => (
          <Review stamp={JSON.stringify([response, query.isError])} response={response} />
        )}
      </Loaded>
    </Page>
  );
}

interface ReviewProps {
  readonly response: GetProposalResponse;
  /** It changes with the proposal or the user's rights, which drops the revealed values. */
  readonly stamp: string;
}

function Review({ response, stamp }: ReviewProps): ReactNode {
  const [revealed, setRevealed] = useState<GetProposalResponse>();
  const [seen, setSeen] = useState<string>();
  const task = useTask();
  const hide = (): void => {
    setRevealed(undefined);
  };
  if (revealed !== undefined && seen !== stamp) hide();
  useAutoHide(revealed, hide);
  const shown = revealed ?? response;
  const { proposal, review, obstacle } = shown;
  if (proposal === undefined) return null;
  const { proposalId = "", folder = "", status, changes, isOwn = false } = proposal;
  const reveal = (): void => {
    task.start("reveal", async () => {
      setRevealed(await call("GetProposal", { proposalId, withValues: true }));
      setSeen(document.hidden ? undefined : stamp);
    });
  };
  const mayReveal = response.review.some(
    (each) => !each.isWithheld && !isPlainChange(folder, each),
  );
  const toggle = (
    <Button loading={task.pending !== undefined} onClick={revealed ? hide : reveal}>
      {revealed ? "Hide values" : "Reveal values"}
    </Button>
  );
  const values = revealed ? "revealed" : "masked";
  const items = status === "pending" ? review : changes.map((each) => ({ ...each, notes: [] }));
  return (
    <SpaceBetween size="s">
      <Summary {...response} proposal={proposal} />
      <Panel
        title={plural(changes.length, "change")}
        description={mayReveal && `Revealing is audited, and lasts ${shownSeconds} seconds.`}
        actions={mayReveal && toggle}
      >
        <ErrorAlert error={task.error} />
        <OwnValues {...shown} />
        <Difference
          folder={folder}
          changes={items}
          isOwn={isOwn}
          values={hasValues(shown) ? values : "none"}
        />
      </Panel>
      {obstacle !== undefined && (
        <Alert type="error" header="It cannot be approved now">
          <span className="wrap">{obstacle}</span>
        </Alert>
      )}
      {status === "pending" && (
        <Decision
          {...proposal}
          effect={response.effect}
          isUnseen={mayReveal && seen !== stamp}
          isBlocked={obstacle !== undefined}
        />
      )}
    </SpaceBetween>
  );
}

function OwnValues({ proposal, review }: GetProposalResponse): ReactNode {
  const text = proposal?.isOwn && describeOwnValues(proposal.folder ?? "", review);
  return text && <p className="wrap">{text}</p>;
}

function hasValues({ proposal, review }: GetProposalResponse): boolean {
  if (proposal?.status !== "pending") return false;
  return proposal.isOwn !== true || review.some(({ isWithheld }) => !isWithheld);
}

function Summary(props: GetProposalResponse & { readonly proposal: Proposal }): ReactNode {
  const { proposal, environments, hiddenEnvironments = 0 } = props;
  const { folder = "", status, expiryDate, decidedDate } = proposal;
  const hidden = hiddenEnvironments > 0 ? [`${hiddenEnvironments} that you cannot see`] : [];
  const actions = (
    <span className="row spaced">
      <PageLink to={folderPath(folder)}>Open its variables</PageLink>
      {proposal.isOwn && status !== "applied" && (
        <Button href={href(withQuery(folderPath(folder), { proposal: proposal.proposalId }))}>
          Start a new proposal from this one
        </Button>
      )}
    </span>
  );
  return (
    <Panel title={folder} actions={actions}>
      <Properties
        of={{
          Reason: proposal.reason,
          "Proposed by": (
            <>
              {proposal.proposer}, <Time at={proposal.createdDate} />
            </>
          ),
          Status: <Outcome {...proposal} />,
          ...(decidedDate !== undefined && { Closed: <Time at={decidedDate} /> }),
          ...(status === "pending" && {
            ...(!props.effect && {
              Reaches: [...new Set([folder, ...environments]), ...hidden].join(", "),
            }),
            Expires: <Time at={expiryDate} />,
          }),
        }}
      />
    </Panel>
  );
}

type DecisionProps = Proposal & Readonly<Record<"isUnseen" | "isBlocked", boolean>>;

function Decision(props: DecisionProps & { readonly effect: BatchEffect | undefined }): ReactNode {
  const { folder = "", mayDecide, isBlocked } = props;
  const mayApprove = mayDecide === true && !isBlocked;
  const effect = useBatchEffect({
    known: props.effect,
    own: [folder],
    reviewed: props.changes,
    ...(!mayApprove && { folder }),
  });
  const approve = useChange("ApproveProposal", {
    success: "Applied the proposal.",
    errors: "inline",
    consent: effect.consent,
  });
  return (
    <div className="stack">
      {Boolean(effect.view) && <Container>{effect.view}</Container>}
      {effect.question}
      <ErrorAlert error={approve.error} />
      <Buttons
        {...props}
        isBlocked={isBlocked || !effect.isCleared}
        isHarmful={effect.isHarmful}
        approve={approve}
      />
    </div>
  );
}

function Buttons(
  props: DecisionProps & {
    readonly isHarmful: boolean;
    readonly approve: Change<"ApproveProposal">;
  },
): ReactNode {
  const { proposalId = "", isOwn, mayDecide, isUnseen, isBlocked, isHarmful, approve } = props;
  if (mayDecide !== true) {
    return (
      <Actions>
        {isOwn && (
          <ChangeButton
            operation="WithdrawProposal"
            label="Withdraw"
            request={() => ({ proposalId })}
          >
            Its values are erased, and nothing changes.
          </ChangeButton>
        )}
        <Secondary>Send this page's link to another person who may make these changes.</Secondary>
      </Actions>
    );
  }
  return (
    <Actions>
      <Button
        variant={isHarmful ? "normal" : "primary"}
        disabled={isUnseen || isBlocked}
        loading={approve.isPending}
        onClick={() => void approve.run({ proposalId })}
      >
        Approve
      </Button>
      <ChangeButton
        operation="RejectProposal"
        label="Reject"
        fields={{ reason: { label: "Reason", description: "The proposer sees it." } }}
        request={({ reason }) => ({ proposalId, reason })}
      />
      <Secondary>
        {isUnseen
          ? "Reveal the values before you approve, because some warnings depend on them."
          : "Approving applies all of the changes immediately."}
      </Secondary>
    </Actions>
  );
}
