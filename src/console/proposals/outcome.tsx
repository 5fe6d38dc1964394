// What has become of a proposal, who decided that, and why.
import StatusIndicator, {
  type StatusIndicatorProps,
} from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { Proposal } from "../../generated/public-contract.ts";

const statuses: Readonly<Record<string, readonly [StatusIndicatorProps.Type, string]>> = {
  pending: ["pending", "Waiting for review"],
  applied: ["success", "Approved"],
  rejected: ["error", "Rejected"],
  withdrawn: ["stopped", "Withdrawn"],
  outdated: ["warning", "Outdated"],
  expired: ["warning", "Expired"],
  cancelled: ["warning", "Cancelled"],
};

export function Outcome({ status, mayDecide, decider, decisionReason }: Proposal): ReactNode {
  const [type, word] = statuses[status ?? ""] ?? ["stopped", status];
  return (
    <span className="wrap">
      <StatusIndicator type={type}>{mayDecide ? "Waiting for you" : word}</StatusIndicator>
      {decider !== undefined && ` by ${decider}`}
      {decisionReason !== undefined && (
        <>
          : <bdi>{decisionReason}</bdi>
        </>
      )}
    </span>
  );
}
