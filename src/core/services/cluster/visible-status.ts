// Every principal may ask for a node's status. Where the backups are is not for all of them.
import type { StatusResponse } from "../../../generated/public-contract.ts";
import { isMet, own, type CallerInState } from "../requirements.ts";

export function visibleStatus(call: CallerInState, status: StatusResponse): StatusResponse {
  if (status.backup === undefined) return status;
  const operations = ["ListMembers", "CreateBackup"] as const;
  if (operations.some((operation) => isMet(call, [own({ operation, context: {} })]))) return status;
  const { destination: _destination, location: _location, lastFailure, ...backup } = status.backup;
  const hidden = lastFailure !== undefined && {
    lastFailure: "the cause needs holdfast:ListMembers",
  };
  return { ...status, backup: { ...backup, ...hidden } };
}
