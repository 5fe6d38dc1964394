// The records of access requests, and their states. An ordinary request and its grant are shared
// with other regions. Break-glass stays in its region, so it works while that one is cut off.
import { personIdsOf, displayName } from "../../access/principal.ts";
import type { AccessRequest, AccessRequestStep } from "../../../generated/record-types.ts";
import { dayMs } from "../../secrets/limits.ts";
import type { RecordReader } from "../../storage/codecs/record-table.ts";
import { removeGrants } from "./plan-entities.ts";
import { rulesFor } from "../authorization/grant-holders.ts";
import type { PlannedRecords } from "../change-records.ts";
import type { CallerInState } from "../requirements.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

const shared = { requests: recordTables.accessRequest, grants: recordTables.grants };
const regional = {
  requests: recordTables.breakGlassRequest,
  grants: recordTables.breakGlassGrants,
};
export const allTables = [shared, regional] as const;

export function tablesOf({
  isBreakGlass,
}: Pick<AccessRequest, "isBreakGlass">): (typeof allTables)[number] {
  return isBreakGlass ? regional : shared;
}

/** How long a request waits for its decision. */
export const pendingMs = dayMs;

/** The start of the IDs of the requests made in that second. IDs therefore sort by time. */
export function idAt(time: number): string {
  return Math.floor(Math.max(time, 0) / 1_000)
    .toString(36)
    .padStart(7, "0");
}

export function findRequest(records: RecordReader, id: string): AccessRequest | undefined {
  return records.get(shared.requests, id) ?? records.get(regional.requests, id);
}

export function stateOf(records: RecordReader, request: AccessRequest, now: number): string {
  const { state, expiresAt = Infinity, requested, prefix, level, ruleId } = request;
  if (state === "approved" && expiresAt <= now) return "expired";
  if (state !== "pending") return state;
  if ((requested?.at ?? 0) + pendingMs <= now) return "lapsed";
  return rulesFor(records, prefix, level).rules.some(({ id }) => id === ruleId)
    ? state
    : "cancelled";
}

export function stepOf({ deps, caller: { principal } }: CallerInState): AccessRequestStep {
  const personIds = [...personIdsOf(principal)];
  return {
    name: displayName(principal),
    personIds,
    at: deps.clock.now(),
    region: deps.identity.region,
  };
}

export function isByCaller(
  { caller }: CallerInState,
  step: AccessRequestStep | undefined,
): boolean {
  return personIdsOf(caller.principal).some((id) => step?.personIds.includes(id));
}

/** Also revokes its grant. */
export function closeRequest(
  records: PlannedRecords,
  request: AccessRequest,
  change: Required<Pick<AccessRequest, "state" | "closed">>,
): AccessRequest {
  const { requests, grants } = tablesOf(request);
  const closed = { ...request, ...change };
  records.put(requests, request.id, closed);
  removeGrants(records, grants, request.holder?.id ?? "", ({ id }) => id === request.id);
  return closed;
}
