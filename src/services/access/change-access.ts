// Changing who may do what: asked for like everything else, and never a way to more than one has.
// Whoever has a permissions boundary gives rights only to principals under the same one; who has
// none must be able to give itself any policy before it gives others one, or acts in their place.
import {
  describeRefusal,
  refuseCall,
  type RefusalFacts,
  type RefusedError,
  refuse,
} from "../../contract/errors/errors.ts";
import type { AccessOperationName } from "../../contract/operations.ts";
import { entityArn, entityId, type EntityName } from "./names.ts";
import type { ChangeSetting } from "./plan-entities.ts";
import { recordRevocations } from "./revocations.ts";
import type { Resource } from "../authorization/authorization.ts";
import { administratorReplaced } from "../authorization/known-principals.ts";
import { changeRecords, type PlannedRecords } from "../change-records.ts";
import { requireDecidesHere } from "../identity-home.ts";
import { requireAllowed, type OperationCall } from "../operation-call.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";

export interface AccessChange {
  readonly action: AccessOperationName;
  readonly target: EntityName;
  /** `gives`: somebody might be able to do more by it. */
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
  await requireAccess(call, action, target);
  const { clock, entropy, identity } = call.parts;
  const setting = { account: identity.account, now: clock.now(), entropy };
  return changeRecords(call, (records) => {
    requireDecidesHere(records, identity.region);
    if (effect === "gives") requireWholeSession(call, target);
    const giver = effect === "gives" ? requireMayGive(call, records, target) : "limited";
    if (giver === "unlimited") noteReplacedAdministrator(records, setting);
    const reply = plan(records, setting);
    recordRevocations(records, call.parts.group.view, setting.now);
    return reply;
  });
}

/** Behind a read barrier. Throws `access_denied`. */
export async function requireAccess(
  call: OperationCall,
  action: AccessOperationName,
  target: EntityName | undefined,
): Promise<void> {
  await call.parts.group.readBarrier(call.caller);
  requireAllowed(call, action, target && entityResource(call.parts, target));
}

/** What a decision is about when something is done to somebody, or to a group or policy. */
export function entityResource(
  { access, identity }: Pick<OperationCall["parts"], "access" | "identity">,
  target: EntityName,
): Resource {
  const arn = entityArn(identity.account, target);
  return { named: arn, arn, changed: access.known.principal(entityId(target))?.record };
}

/**
 * The boundary that the caller passes on to whom it makes; nothing for who has none. That of the
 * user of its name is not the administrator's.
 */
export function boundaryOfCaller(
  { caller }: Pick<OperationCall, "caller">,
  records: PlannedRecords,
): string | undefined {
  if (caller.principal.kind === "administrator") return undefined;
  return records.get(recordTables.principal, callerId({ caller }))?.boundary;
}

/** The region has somebody who can look after all of it: what was for its start only is over. */
function noteReplacedAdministrator(records: PlannedRecords, { now: at }: ChangeSetting): void {
  if (records.get(recordTables.firstStart, administratorReplaced) !== undefined) return;
  records.put(recordTables.firstStart, administratorReplaced, { at });
}

/** Throws `limited_session`: what a session with limits gave would outlive them. */
function requireWholeSession(call: OperationCall, target: EntityName): void {
  if (call.caller.principal.session?.policy === undefined) return;
  throw denyCall(call, "limited_session", { target: entityId(target) });
}

/**
 * For what decides about everybody's rights at once: only who could have every right may do it.
 * Throws `limited_session`, `beyond_boundary` and `access_denied`.
 */
export function requireUnlimited(call: OperationCall, records: PlannedRecords): void {
  const { principal } = call.caller;
  if (principal.kind === "administrator") return;
  const target = callerId(call);
  if (principal.session?.policy !== undefined) throw denyCall(call, "limited_session", { target });
  const boundary = boundaryOfCaller(call, records);
  if (boundary !== undefined) throw denyCall(call, "beyond_boundary", { target, boundary });
  requireOwnPolicies(call);
}

/** Throws `access_denied` to who may not give itself policies. */
function requireOwnPolicies(call: OperationCall): void {
  const arn = `arn:aws:iam::${call.caller.principal.account}:${callerId(call)}`;
  requireAllowed(call, "PutPolicy", { named: arn, arn });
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
  // Who is new gets the boundary with its first breath.
  if (isPrincipal && (known === undefined || known.boundary === boundary)) return "limited";
  throw denyCall(call, "beyond_boundary", { target: entityId(target), boundary });
}

/** Of a session, its role. */
function callerId({ caller }: Pick<OperationCall, "caller">): string {
  const { arn, session } = caller.principal;
  return session?.role.id ?? arn.slice(arn.lastIndexOf(":") + 1);
}

// A denial that no policy decided: it can be explained all the same.

type DenialCode = "access_denied" | "beyond_boundary" | "limited_session";

/** Its sentence says why; it is kept, and the refusal names it. */
export function denyCall<Code extends DenialCode>(
  { parts, caller }: Pick<OperationCall, "parts" | "caller">,
  code: Code,
  facts: RefusalFacts[Code],
): RefusedError {
  const reasons = [describeRefusal(refuse(code, facts).refusal)];
  const decision = parts.access.decisions.keep(caller, { decidedAt: parts.clock.now(), reasons });
  return refuseCall(code, { ...facts, decision });
}
