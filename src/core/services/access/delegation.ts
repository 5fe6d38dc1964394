// The delegation guard, which prevents privilege escalation. A caller with a permissions boundary
// grants permissions only to principals under the same boundary. A caller without one must be able
// to give itself any policy before it gives one to others or acts as them. A session with a session
// policy grants nothing, because the grant would outlive its limits.
import { hasSessionPolicy, recordIdOf } from "../../access/principal.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { RecordReader } from "../../storage/codecs/record-table.ts";
import {
  required,
  type CallerInState,
  type Requirement,
  type Scope,
  type PartialRequest,
} from "../requirements.ts";
import { onEntity, policyTarget } from "./entity-resource.ts";
import { entityId, type EntityName } from "../entity-names.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

type Call = Pick<CallerInState, "caller">;

/** The ID of the caller's principal record; for a session, that of its role. */
export function callerId({ caller }: Call): string {
  const { arn, session } = caller.principal;
  return session?.role.id ?? recordIdOf(arn);
}

/**
 * The boundary that principals created by the caller inherit, if any. The administrator has none,
 * even if a user with the same name has one.
 */
export function boundaryOfCaller(call: Call, records: RecordReader): string | undefined {
  if (call.caller.principal.kind === "administrator") return undefined;
  return records.get(recordTables.principal, callerId(call))?.boundary;
}

/** Guards a change that may increase the permissions of `target`, which a simulation may omit. */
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

/** Guards a change that gives access to the whole region. Only an unrestricted caller passes. */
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

/** Also applies to deleting a policy, because removing a Deny can grant access. */
export function* toChangePolicy(
  scope: Scope,
  request: PartialRequest<"PutPolicy">,
): Generator<Requirement> {
  const target = policyTarget(scope, request);
  yield onEntity(scope, target);
  yield* toGrant(scope, target);
}

/** What the caller would need to call PutPolicy on itself, independent of the current request. */
function* toChangeOwnPolicies(scope: Scope): Generator<Requirement> {
  for (const each of required({ PutPolicy: toChangePolicy }, scope, "PutPolicy", {
    holder: callerId(scope),
  })) {
    if ("action" in each) yield each;
  }
}
