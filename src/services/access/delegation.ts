// The delegation guard, which prevents privilege escalation. A caller with a permissions boundary
// grants permissions only to principals under the same boundary. A caller without one must be able
// to give itself any policy before it gives one to others or acts as them. A session with a session
// policy grants nothing, because the grant would outlive its limits.
import { hasSessionPolicy, recordIdOf } from "../../access/principal.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import type { RecordReader } from "../operation-call.ts";
import {
  required,
  type CallerInState,
  type Requirement,
  type Scope,
  type PartialRequest,
} from "../requirements.ts";
import { onEntity, policyTarget } from "./entity-resource.ts";
import { entityId, type EntityName } from "./names.ts";

type Call = Pick<CallerInState, "caller">;

/** Of a session, its role. */
export function callerId({ caller }: Call): string {
  const { arn, session } = caller.principal;
  return session?.role.id ?? recordIdOf(arn);
}

/**
 * The boundary that principals created by the caller inherit, if any. A user with the
 * administrator's name does not lend its boundary to the administrator.
 */
export function boundaryOfCaller(call: Call, records: RecordReader): string | undefined {
  if (call.caller.principal.kind === "administrator") return undefined;
  return records.get(recordTables.principal, callerId(call))?.boundary;
}

/** For a change that may increase the permissions of `target`. Absent: a simulation names none. */
export function* toGrant(scope: Scope, target: EntityName | undefined): Generator<Requirement> {
  const { caller, records } = scope;
  const id = target === undefined ? "another principal" : entityId(target);
  yield { grantsAccessTo: id };
  if (hasSessionPolicy(caller.principal)) throw refuseCall("limited_session", { target: id });
  if (caller.principal.kind === "administrator" || id === callerId(scope)) return;
  const boundary = boundaryOfCaller(scope, records);
  if (boundary === undefined) {
    yield* toChangeOwnPolicies(scope);
    return;
  }
  if (target === undefined || isUnder(boundary, target, records)) return;
  throw refuseCall("beyond_boundary", { target: id, boundary });
}

function isUnder(boundary: string, target: EntityName, records: RecordReader): boolean {
  if (target.kind !== "user" && target.kind !== "role") return false;
  const known = records.get(recordTables.principal, entityId(target));
  // A new principal inherits the boundary when it is created.
  return known === undefined || known.boundary === boundary;
}

/** For a change that gives access to the whole region, which only an unlimited caller may make. */
export function* toGrantAll(scope: Scope): Generator<Requirement> {
  const { principal } = scope.caller;
  yield { grantsAccessTo: "*" };
  if (principal.kind === "administrator") return;
  const target = "the region";
  if (hasSessionPolicy(principal)) throw refuseCall("limited_session", { target });
  const boundary = boundaryOfCaller(scope, scope.records);
  if (boundary !== undefined) throw refuseCall("beyond_boundary", { target, boundary });
  yield* toChangeOwnPolicies(scope);
}

/** Also for deleting one: a policy may have denied something. */
export function* toChangePolicy(
  scope: Scope,
  request: PartialRequest<"PutPolicy">,
): Generator<Requirement> {
  const target = policyTarget(scope, request);
  yield onEntity(scope, target);
  yield* toGrant(scope, target);
}

/** The permissions of a real PutPolicy on the caller, which shares nothing with this request. */
function* toChangeOwnPolicies(scope: Scope): Generator<Requirement> {
  for (const each of required({ PutPolicy: toChangePolicy }, scope, "PutPolicy", {
    holder: callerId(scope),
  })) {
    if ("action" in each) yield each;
  }
}
