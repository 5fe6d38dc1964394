// Access requests: one's own, and those that one may decide. A webhook's link names one.
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator, {
  type StatusIndicatorProps,
} from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { AccessRequestDescription } from "../../generated/public-contract.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { shownName } from "../ui/links.ts";
import { ListPanel } from "../ui/panels.tsx";
import { PageLink, Secondary } from "../ui/text.tsx";
import { useParameter } from "../ui/search.ts";
import { Loaded } from "../ui/states.tsx";
import { formatDuration, Time } from "../ui/time.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { durationChoices, exceptionsNote } from "./grant-fields.ts";
import { Sources } from "./sources.tsx";
import { useWarnings, type OnWarnings } from "./warnings.tsx";
import { accessOf, RequestButton } from "./request-button.tsx";

type Request = AccessRequestDescription;

export function Requests(): ReactNode {
  const [id] = useParameter("id");
  const [prefix] = useParameter("prefix");
  const [who] = useParameter("who");
  const request = who === "" ? {} : { requester: who };
  const query = useWholeList("ListAccessRequests", { request, refetchMs: 5_000 });
  const [alerts, onWarnings] = useWarnings();
  return (
    <SpaceBetween size="l">
      {alerts}
      <Loaded query={query}>
        {(list) => (
          <ListPanel
            {...list}
            items={list.items.filter((each) => id === "" || each.id === id).sort(byUrgency)}
            title={id === "" ? `Requests${who && ` of ${shownName(who)}`}` : `Request ${id}`}
            description={
              id + who === "" ? (
                "An approved request is a grant that expires."
              ) : (
                <PageLink to="/requests">Show all requests</PageLink>
              )
            }
            actions={<RequestButton prefix={prefix} variant="primary" />}
            textOf={(each) => [each.id, each.requester, each.prefix, each.state].join(" ")}
            empty={
              id === ""
                ? "There are none from the last 30 days that you may see."
                : "There is no such request, or you may not see it."
            }
            columns={{
              Requester: (each) => (
                <>
                  <span className="wrap">{shownName(each.requester)}</span>
                  <Secondary>
                    <Time at={each.createdDate} />
                  </Secondary>
                </>
              ),
              Access: (each) => (
                <>
                  <span className="wrap">{accessOf(each)}</span>
                  {each.hasExceptions && <Secondary>{exceptionsNote}</Secondary>}
                  <Sources {...each} />
                  <Secondary>Reason: {each.reason}</Secondary>
                </>
              ),
              State: (each) => (
                <>
                  <State {...each} />
                  <div className="row spaced">
                    <RequestActions request={each} onWarnings={onWarnings} />
                  </div>
                </>
              ),
            }}
          />
        )}
      </Loaded>
    </SpaceBetween>
  );
}

function byUrgency(one: Request, other: Request): number {
  const isPending = ({ state }: Request): number => Number(state === "pending");
  return isPending(other) - isPending(one) || (other.createdDate ?? 0) - (one.createdDate ?? 0);
}

const indicators: Readonly<Record<string, StatusIndicatorProps.Type>> = {
  pending: "pending",
  approved: "success",
  rejected: "error",
  "break-glass": "warning",
};

function Indicator({ state }: { readonly state: string }): ReactNode {
  return <StatusIndicator type={indicators[state] ?? "stopped"}>{state}</StatusIndicator>;
}

function State({
  state = "",
  breakGlass,
  approvedBy,
  required,
  closedBy,
  expiresDate,
}: Request): ReactNode {
  const isAlarming = breakGlass === true && state === "approved";
  const notes = [
    breakGlass === true && !isAlarming && "Break-glass",
    state === "pending" && `${approvedBy.length} of ${required} approvals`,
    approvedBy.length > 0 && `Approved by ${approvedBy.map((each) => shownName(each)).join(", ")}`,
    closedBy !== undefined && `Closed by ${shownName(closedBy)}`,
  ];
  return (
    <>
      <Indicator state={isAlarming ? "break-glass" : state} />
      {state === "approved" && (
        <Secondary>
          Expires <Time at={expiresDate} />
        </Secondary>
      )}
      <Secondary>{notes.filter(Boolean).join(". ")}</Secondary>
    </>
  );
}

function RequestActions(props: {
  readonly request: Request;
  readonly onWarnings: OnWarnings;
}): ReactNode {
  const { request, onWarnings } = props;
  const { id = "", state, requester, reason, durationSeconds = 0 } = request;
  const mayDecide = useCan("RejectAccessRequest", id) === true;
  const common = { resource: id, variant: "inline-link" } as const;
  const subject = `the request of ${shownName(requester)} to ${accessOf(request)}`;
  const asRequested = {
    value: String(durationSeconds),
    label: formatDuration(durationSeconds * 1_000),
  };
  if (state === "approved" || (state === "pending" && !mayDecide)) {
    const label = state === "approved" ? "End" : "Withdraw";
    return (
      <ChangeButton
        {...common}
        operation="EndAccessRequest"
        label={label}
        title={`${label} ${subject}`}
        request={() => ({ id })}
        success="Ended the request."
        onSuccess={({ warnings }) => {
          onWarnings(warnings);
        }}
      >
        It takes effect immediately.
      </ChangeButton>
    );
  }
  if (state !== "pending") return null;
  return (
    <>
      <ChangeButton
        {...common}
        operation="ApproveAccessRequest"
        label="Approve"
        title={`Approve ${subject}`}
        fields={{
          seconds: { label: "For", choices: [asRequested, ...durationChoices(durationSeconds)] },
        }}
        request={({ seconds }) => ({ id, durationSeconds: Number(seconds) })}
        success={(response) => `Approved. The request is ${response.request?.state}.`}
      >
        Reason: {reason}
        <Sources {...request} />
      </ChangeButton>
      <ChangeButton
        {...common}
        operation="RejectAccessRequest"
        label="Reject"
        title={`Reject ${subject}`}
        request={() => ({ id })}
        success="Rejected the request."
      >
        Reason: {reason}
      </ChangeButton>
    </>
  );
}
