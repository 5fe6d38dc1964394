// Who may grant, set approval rules, request access and decide. Nobody grants what they could not
// give themselves: the caller either manages the folder, or may write the holder's policies.
import { actionsOfLevel } from "../../access/grant-policy.ts";
import { hasSessionPolicy, personIdsOf } from "../../access/principal.ts";
import { couldDeny } from "../../access/statement-prefixes.ts";
import {
  refuseCall,
  type ErrorDetailsByCode,
  type RefusedError,
} from "../../contract/errors/errors.ts";
import type { OperationOf, RequestOf } from "../../contract/operations.ts";
import type { AccessRequest, ApprovalRule } from "../../generated/record-types.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { toChangePolicy, toGrantAll } from "../access/delegation.ts";
import { contentsOf } from "../all-records.ts";
import { effectivePolicies } from "../authorization/effective-policies.ts";
import { holderIdsOf, isAmong, requesterName, rulesFor } from "../authorization/grant-holders.ts";
import {
  isMet,
  own,
  required,
  unlessDenied,
  type CallerInState,
  type PartialRequest,
  type PendingRequirements,
  type Permission,
  type Requirement,
  type RequirementTable,
  type Scope,
} from "../requirements.ts";
import { entityOfHolder, folderResource, mayOnFolder, parsePrefix } from "./folders.ts";
import { findRequest, isByCaller } from "./request-records.ts";

function onFolder(scope: Scope, prefix: string | undefined): Permission {
  return own(scope, prefix === undefined ? undefined : folderResource(scope, parsePrefix(prefix)));
}

interface Delegation {
  readonly prefix?: string | undefined;
  /** Absent: an approval rule, which can grant to any holder. */
  readonly holder?: string | undefined;
  readonly level?: string | undefined;
  /** When the access that the caller gives ends. */
  readonly until: number;
}

function* toDelegate(scope: Scope, delegation: Delegation): Generator<Requirement> {
  const { prefix, holder } = delegation;
  yield onFolder(scope, prefix);
  if (prefix !== undefined && isManager(scope, parsePrefix(prefix), delegation)) {
    yield { grantsAccessTo: holder ?? "*" };
    return;
  }
  const isEntity = holder !== undefined && entityOfHolder(scope, holder).kind !== "provider";
  const asAdministrator = (): Iterable<Requirement> =>
    isEntity
      ? required({ PutPolicy: toChangePolicy }, scope, "PutPolicy", { holder })
      : toGrantAll(scope);
  if (!isMet(scope, asAdministrator())) throw refuseCall("grant_exceeds_own", {});
  yield* asAdministrator();
}

/**
 * Whether the caller has all of the level on the folder, for long enough, by a manage grant. What
 * limits only the caller would not limit those it grants to, so no limit may apply.
 */
function isManager(
  { deps: { access }, caller: { principal } }: Scope,
  prefix: string,
  { level = "list", until }: Delegation,
): boolean {
  const effective = effectivePolicies(principal, access.known, access.clock.now());
  if (typeof effective === "string" || effective.boundary || hasSessionPolicy(principal)) {
    return false;
  }
  const grants = effective.identity.flatMap((each) => ("grant" in each ? each.grant : []));
  return (
    grants.some(
      (grant) =>
        grant.level === "manage" &&
        !grant.isRequested &&
        prefix.startsWith(grant.prefix) &&
        (grant.expiresAt ?? Infinity) >= until,
    ) && !actionsOfLevel(level).some((action) => couldDeny(effective.identity, action, prefix))
  );
}

function denied(cause: ErrorDetailsByCode["access_request_denied"]["cause"]): RefusedError {
  return refuseCall("access_request_denied", { cause });
}

/** A session policy is meant to confine its session, and cannot name a rule. */
function requirePerson({ caller: { principal } }: CallerInState): void {
  if (personIdsOf(principal).length === 0) throw denied("no_person");
  if (hasSessionPolicy(principal)) {
    throw refuseCall("limited_session", { target: "an access request" });
  }
}

type Wanted = Pick<RequestOf<"RequestAccess">, "level" | "prefix" | "breakGlass">;

/** The rule under which the caller may make the request. Throws `access_request_denied`. */
export function ruleFor(
  { records, caller }: Pick<Scope, "records" | "caller">,
  { level, prefix, breakGlass }: Wanted,
): ApprovalRule {
  const ids = holderIdsOf(records, caller.principal);
  const rule = rulesFor(records, parsePrefix(prefix), level).rules.find((each) =>
    isAmong(breakGlass === true ? each.breakGlass : each.requesters, ids),
  );
  if (rule === undefined) throw denied(breakGlass === true ? "no_break_glass" : "no_rule");
  return rule;
}

function* toRequestIf(
  scope: Scope,
  prefix: string | undefined,
  requireRule: () => unknown,
): Generator<Requirement> {
  yield unlessDenied(onFolder(scope, prefix));
  requirePerson(scope);
  const name = requesterName(scope.caller.principal);
  if (name === undefined) throw denied("in_role");
  requireRule();
  yield { grantsAccessTo: name };
}

/** A simulation without a folder: whether the caller may request anything. */
async function toRequestAny(
  scope: Scope,
  { breakGlass }: PartialRequest<"RequestAccess">,
): Promise<Iterable<Requirement>> {
  const ids = holderIdsOf(scope.records, scope.caller.principal);
  let isNamed = false;
  for await (const [{ rules }] of contentsOf(scope.deps.group.view, recordTables.approvalRules)) {
    isNamed ||= rules.some(
      (rule) =>
        isAmong(rule.breakGlass, ids) || (breakGlass !== true && isAmong(rule.requesters, ids)),
    );
  }
  return toRequestIf(scope, undefined, () => {
    if (!isNamed) throw denied("no_rule");
  });
}

/** How the caller stands to each request. */
export function partyOf(
  call: CallerInState & Pick<Scope, "records">,
): (request: AccessRequest) => "requester" | "approver" | undefined {
  const ids = holderIdsOf(call.records, call.caller.principal);
  return ({ requested, approverIds }) => {
    if (isByCaller(call, requested)) return "requester";
    return approverIds.some((id) => ids.has(id)) ? "approver" : undefined;
  };
}

/** `others`: the operation whose action on the folder lets a caller in who is no party. */
function* onRequest(
  scope: Scope,
  id: string | undefined,
  others?: "ListAccessRequests" | "DeleteGrant",
): Generator<Permission, AccessRequest> {
  const request = id === undefined ? undefined : findRequest(scope.records, id);
  const isKnown =
    request && (partyOf(scope)(request) ?? (others && mayOnFolder(scope, others, request.prefix)));
  // Also for an unknown request, so that a revoked credential is rejected as such.
  yield unlessDenied(own(scope, isKnown ? folderResource(scope, request.prefix) : undefined));
  if (!isKnown) throw denied("unknown");
  return request;
}

function* toDecide(scope: Scope, id: string | undefined): Generator<Permission, AccessRequest> {
  const request = yield* onRequest(scope, id);
  requirePerson(scope);
  if (isByCaller(scope, request.requested)) throw denied("own");
  return request;
}

/** The handler returns only what the caller may see. */
function toListOwn(scope: Scope, { prefix }: PartialRequest<"ListGrants">): readonly Permission[] {
  return [unlessDenied(onFolder(scope, prefix))];
}

export const grantRequirements: RequirementTable<OperationOf<"Grants">, PendingRequirements> = {
  PutGrant: (scope, { durationSeconds = Infinity, ...grant }) =>
    toDelegate(scope, { ...grant, until: scope.deps.clock.now() + durationSeconds * 1_000 }),
  // A grant only allows, so revoking one gives nobody anything.
  DeleteGrant: (scope, { prefix }) => [onFolder(scope, prefix)],
  ListGrants: toListOwn,
  PutApprovalRule: (scope, { prefix, level }) =>
    toDelegate(scope, { prefix, level, until: Infinity }),
  // The rules of the enclosing folder then apply.
  DeleteApprovalRule: (scope, { prefix }) =>
    toDelegate(scope, { prefix, level: "manage", until: Infinity }),
  ListApprovalRules: toListOwn,
  RequestAccess: (scope, { level = "list", prefix, breakGlass }) =>
    prefix === undefined
      ? toRequestAny(scope, { breakGlass })
      : toRequestIf(scope, prefix, () => ruleFor(scope, { level, prefix, breakGlass })),
  ListAccessRequests: (scope) => toListOwn(scope, {}),
  DescribeAccessRequest: (scope, { id }) => onRequest(scope, id, "ListAccessRequests"),
  *ApproveAccessRequest(scope, { id }) {
    const { approvals, holder } = yield* toDecide(scope, id);
    if (approvals.some((step) => isByCaller(scope, step))) throw denied("twice");
    yield { grantsAccessTo: holder?.name ?? "" };
  },
  RejectAccessRequest: (scope, { id }) => toDecide(scope, id),
  EndAccessRequest: (scope, { id }) => onRequest(scope, id, "DeleteGrant"),
};
