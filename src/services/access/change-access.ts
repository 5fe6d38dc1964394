// Authorizes changes to permissions, and prevents privilege escalation. A caller with a permissions
// boundary grants permissions only to principals under the same boundary. A caller without one must
// be able to give itself any policy before it gives one to others or acts as them.
import { recordNamed } from "../../access/policy-principal.ts";
import { hasSessionPolicy } from "../../access/principal.ts";
import {
  describeRefusal,
  refuseCall,
  type RefusalFacts,
  type RefusedError,
  refuse,
} from "../../contract/errors/errors.ts";
import type { AccessOperationName } from "../../contract/operations.ts";
import { entityArn, entityId, type EntityName, parseEntity } from "./names.ts";
import type { ChangeSetting } from "./plan-entities.ts";
import { recordRevocations } from "./revocations.ts";
import type { Resource } from "../authorization/authorization.ts";
import { administratorReplaced } from "../authorization/known-principals.ts";
import { changeRecords, type PlannedRecords } from "../change-records.ts";
import { requireDecidesHere } from "../identity-home.ts";
import { requireAllowed, type OperationCall, callWith } from "../operation-call.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";

export interface AccessChange {
  readonly action: AccessOperationName;
  readonly target: EntityName;
  /** `gives`: the change may increase a principal's permissions. */
  readonly effect: "gives" | "takes";
}

/**
 * Throws `access_denied`, `identities_elsewhere`, `beyond_boundary`, `limited_session`, and what
 * the plan throws.
 */
export async function changeAccess<Reply>(
  call: OperationCall,
  { action, target, effect }: AccessChange,
  plan: (records: PlannedRecords, setting: ChangeSetting) => Reply,
): Promise<Reply> {
  await call.deps.group.readBarrier(call.caller);
  const authorized = entityResource(call.deps, target);
  requireAllowed(call, action, authorized);
  const { clock, entropy, identity } = call.deps;
  const setting = { account: identity.account, now: clock.now(), entropy };
  return changeRecords(call, (records) => {
    // The name may have been recreated under another path since.
    const current = entityResource(call.deps, target);
    if (current.arn !== authorized.arn) requireAllowed(call, action, current);
    requireDecidesHere(records, identity.region);
    if (effect === "gives") requireNoSessionPolicy(call, target);
    const giver = effect === "gives" ? requireMayGive(call, records, target) : "limited";
    if (giver === "unlimited") noteReplacedAdministrator(records, setting);
    const reply = plan(records, setting);
    recordRevocations(records, call.deps.group.view, setting.now);
    return reply;
  });
}

/** Behind a read barrier. Throws `access_denied`. */
export async function requireAccess(
  call: OperationCall,
  action: AccessOperationName,
  target: EntityName | undefined,
): Promise<void> {
  await call.deps.group.readBarrier(call.caller);
  requireAllowed(call, action, target && entityResource(call.deps, target));
}

/**
 * The resource to authorize for a change to a principal, group or policy. An existing one is
 * authorized by its own ARN, whose path a denial does not reveal.
 */
export function entityResource(
  { access, group, identity }: Pick<OperationCall["deps"], "access" | "group" | "identity">,
  target: EntityName,
): Resource {
  const named = entityArn(identity.account, target);
  const arnOf = (found: { readonly arn: string } | undefined): string =>
    target.path === undefined ? (found?.arn ?? named) : named;
  if (target.kind === "group") {
    return { named, arn: arnOf(readRecord(group.view, recordTables.group, target.name)) };
  }
  const entity =
    target.kind === "policy"
      ? readRecord(group.view, recordTables.policy, target.name)
      : access.known.principal(entityId(target))?.record;
  return { named, arn: arnOf(entity), entity };
}

/**
 * The boundary that principals created by the caller inherit, if any. A user with the
 * administrator's name does not lend its boundary to the administrator.
 */
export function boundaryOfCaller(
  { caller }: Pick<OperationCall, "caller">,
  records: PlannedRecords,
): string | undefined {
  if (caller.principal.kind === "administrator") return undefined;
  return records.get(recordTables.principal, callerId({ caller }))?.boundary;
}

/** Once the region has another administrator, the one-time bootstrap credentials end. */
function noteReplacedAdministrator(records: PlannedRecords, { now: at }: ChangeSetting): void {
  if (records.get(recordTables.firstStart, administratorReplaced) !== undefined) return;
  records.put(recordTables.firstStart, administratorReplaced, { at });
}

/** Throws `limited_session`: what such a session granted would outlive its limits. */
function requireNoSessionPolicy(call: OperationCall, target: EntityName): void {
  if (!hasSessionPolicy(call.caller.principal)) return;
  throw denyCall(call, "limited_session", { target: entityId(target) });
}

/**
 * For changes that affect every principal, which only an unrestricted caller may make. Throws
 * `limited_session`, `beyond_boundary` and `access_denied`.
 */
export function requireUnlimited(call: OperationCall, records: PlannedRecords): void {
  const { principal } = call.caller;
  if (principal.kind === "administrator") return;
  const target = callerId(call);
  if (hasSessionPolicy(principal)) throw denyCall(call, "limited_session", { target });
  const boundary = boundaryOfCaller(call, records);
  if (boundary !== undefined) throw denyCall(call, "beyond_boundary", { target, boundary });
  requireOwnPolicies(call);
}

/** Throws `access_denied` unless the caller may give itself policies. */
function requireOwnPolicies(call: OperationCall): void {
  const self = parseEntity(call.caller.principal.account, "principal", callerId(call));
  requireAllowed(callWith(call, { context: {} }), "PutPolicy", entityResource(call.deps, self));
}

/** `unlimited`: a user who could give itself any policy. */
function requireMayGive(
  call: OperationCall,
  records: PlannedRecords,
  target: EntityName,
): "limited" | "unlimited" {
  const { principal } = call.caller;
  if (principal.kind === "administrator" || entityId(target) === callerId(call)) return "limited";
  const boundary = boundaryOfCaller(call, records);
  if (boundary === undefined) {
    requireOwnPolicies(call);
    return "unlimited";
  }
  const isPrincipal = target.kind === "user" || target.kind === "role";
  const known = isPrincipal ? records.get(recordTables.principal, entityId(target)) : undefined;
  // A new principal inherits the boundary when it is created.
  if (isPrincipal && (known === undefined || known.boundary === boundary)) return "limited";
  throw denyCall(call, "beyond_boundary", { target: entityId(target), boundary });
}

/** Of a session, its role. */
function callerId({ caller }: Pick<OperationCall, "caller">): string {
  const { arn, session } = caller.principal;
  return session?.role.id ?? recordNamed(arn);
}

type DenialCode = "access_denied" | "beyond_boundary" | "limited_session";

/** A denial that no policy decided. It gets a decision ID, so it can be explained too. */
export function denyCall<Code extends DenialCode>(
  { deps, caller }: Pick<OperationCall, "deps" | "caller">,
  code: Code,
  facts: RefusalFacts[Code],
): RefusedError {
  const reasons = [describeRefusal(refuse(code, facts).refusal)];
  const decision = deps.access.decisions.keep(caller, { decidedAt: deps.clock.now(), reasons });
  return refuseCall(code, { ...facts, decision });
}
