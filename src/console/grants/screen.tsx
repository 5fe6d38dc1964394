// Access requests: one's own, and those that one may decide. A webhook's link names one.
import StatusIndicator, {
  type StatusIndicatorProps,
} from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { AccessRequestDescription } from "../../generated/public-contract.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { Page } from "../ui/page.tsx";
import { ListPanel, PageLink, Secondary } from "../ui/panels.tsx";
import { useParameter } from "../ui/search.ts";
import { Loaded } from "../ui/states.tsx";
import { formatDuration, Time } from "../ui/time.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { durationChoices, levelField } from "./grant-fields.ts";

type Request = AccessRequestDescription;

export function Screen(): ReactNode {
  const [id] = useParameter("id");
  const query = useWholeList("ListAccessRequests", { refetchMs: 5_000 });
  return (
    <Page
      title="Access requests"
      description="An approved request is a grant that expires."
      actions={<NewRequest />}
    >
      <Loaded query={query}>
        {(list) => (
          <ListPanel
            {...list}
            items={list.items.filter((each) => id === "" || each.id === id).sort(byUrgency)}
            title={id === "" ? "Requests" : `Request ${id}`}
            description={id !== "" && <PageLink to="/requests">Show all requests</PageLink>}
            textOf={(each) => [each.id, each.requester, each.prefix, each.state].join(" ")}
            empty={
              id === ""
                ? "There are none from the last 30 days that you may see."
                : "There is no such request, or you may not see it."
            }
            columns={{
              Requester: ({ requester, createdDate }) => (
                <>
                  <span className="wrap">{requester}</span>
                  <Secondary>
                    <Time at={createdDate} />
                  </Secondary>
                </>
              ),
              Access: (each) => <span className="wrap">{accessOf(each)}</span>,
              Reason: ({ reason }) => <span className="wrap">{reason}</span>,
              State: (each) => <State {...each} />,
              Actions: (each) => <RequestActions {...each} />,
            }}
          />
        )}
      </Loaded>
    </Page>
  );
}

function byUrgency(one: Request, other: Request): number {
  const isPending = ({ state }: Request): number => Number(state === "pending");
  return isPending(other) - isPending(one) || (other.createdDate ?? 0) - (one.createdDate ?? 0);
}

function accessOf({ level, prefix, durationSeconds = 0 }: Request): string {
  return `${level} ${prefix} for ${formatDuration(durationSeconds * 1_000)}`;
}

const indicators: Readonly<Record<string, StatusIndicatorProps.Type>> = {
  pending: "pending",
  approved: "success",
  rejected: "error",
};

function State({
  state = "",
  breakGlass,
  approvedBy,
  required,
  closedBy,
  expiresDate,
}: Request): ReactNode {
  const notes = [
    breakGlass === true && "Break-glass",
    state === "pending" && `${approvedBy.length} of ${required} approvals`,
    approvedBy.length > 0 && `Approved by ${approvedBy.join(", ")}`,
    closedBy !== undefined && `Closed by ${closedBy}`,
  ];
  return (
    <>
      <StatusIndicator type={indicators[state] ?? "stopped"}>{state}</StatusIndicator>
      {state === "approved" && (
        <Secondary>
          Expires <Time at={expiresDate} />
        </Secondary>
      )}
      <Secondary>{notes.filter(Boolean).join(". ")}</Secondary>
    </>
  );
}

function NewRequest(): ReactNode {
  const mayBreakGlass = useCan("RequestAccess", undefined, { breakGlass: true }) === true;
  return (
    <ChangeButton
      operation="RequestAccess"
      label="Request access"
      variant="primary"
      fields={{
        prefix: { label: "Folder", description: "Its name ends with a slash" },
        level: levelField,
        seconds: { label: "For", choices: durationChoices(), initial: "3600" },
        reason: { label: "Reason", description: "The approvers see it. Never put a secret in it." },
        breakGlass: {
          label: "Break the glass",
          description: "Get it now, without approval, for an hour at most. This is announced.",
          kind: "checkbox",
          when: () => mayBreakGlass,
        },
      }}
      request={({ prefix, level, seconds, reason, breakGlass }) => ({
        reason,
        prefix: prefix.trim(),
        level: level,
        durationSeconds: Number(seconds),
        breakGlass: breakGlass === "on",
      })}
      success={({ request }) => `Your request is ${request?.state}.`}
    />
  );
}

function RequestActions(request: Request): ReactNode {
  const { id = "", state, requester, reason, durationSeconds = 0 } = request;
  const mayDecide = useCan("RejectAccessRequest", id) === true;
  const common = { resource: id, variant: "inline-link" } as const;
  const subject = `the request of ${requester} to ${accessOf(request)}`;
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
