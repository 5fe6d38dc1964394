// Who may grant, set approval rules, request access and decide.
import { hasSessionPolicy, personIdsOf } from "../../core/access/principal.ts";
import { refuseCall, type ErrorDetailsByCode, RefusedError } from "../../contract/errors/errors.ts";
import type { OperationOf, RequestOf } from "../../contract/operations.ts";
import { ownGrantOf } from "../../core/services/access/held-grants.ts";
import type { AccessRequest, ApprovalRule, Grant } from "../../generated/record-types.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import {
  holderIdsOf,
  holdersNamed,
  isAmong,
  requesterName,
  rulesFor,
} from "../../core/services/authorization/grant-holders.ts";
import { personNamed } from "../../core/services/authorization/persons.ts";
import { callersNamed } from "../../core/services/prediction/callers.ts";
import { predict } from "../../core/services/prediction/predict.ts";
import {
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
  isMet,
} from "../../core/services/requirements.ts";
import { folderIn, isInForce } from "./folders.ts";
import { isCircumvention } from "./giver-limits.ts";
import { findRequest, isByCaller } from "../../core/services/access/request-records.ts";
import { innerFolders, revokedPrefix, targetOf } from "./targets.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { holderName } from "../../core/services/access/holder-names.ts";
import { parseReadersFolder } from "./shares.ts";
import {
  onFolder,
  requireAllOf,
  requireMayEndOwnership,
  soleCaller,
  toDelegate,
} from "./delegation.ts";
import { folderResource, mayOnFolder } from "../../core/services/access/folder-resource.ts";

async function targetIn(scope: Scope, request: { readonly prefix?: string | undefined }) {
  return request.prefix === undefined ? undefined : (await targetOf(scope, request)).prefix;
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

/** `prefix` is in its stored form. */
type Wanted = Pick<RequestOf<"RequestAccess">, "level" | "prefix" | "breakGlass">;

/** The rule under which the caller may make the request. Throws `access_request_denied`. */
export function ruleFor(
  { records, caller }: Pick<Scope, "records" | "caller">,
  { level, prefix, breakGlass }: Wanted,
): ApprovalRule {
  const ids = holderIdsOf(records, caller.principal);
  const rule = rulesFor(records, prefix, level).rules.find((each) =>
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

/** Whether a Deny or a boundary keeps the caller from approving the request. */
async function isBeyond(scope: Scope, { prefix, level, holder }: AccessRequest): Promise<boolean> {
  const except = await innerFolders(scope, prefix);
  return isCircumvention(scope, { prefix, except, level, to: soleCaller(scope, holder?.name) });
}

/** By the requirements of the request itself, for the requester as they would sign in now. */
function couldRequest(scope: Scope, { holder, prefix, level, ruleId }: AccessRequest): boolean {
  const { deps, records } = scope;
  const person = personNamed(records, holder?.name ?? "");
  // Release 0.3.0 kept no record of a person's groups.
  if (person !== undefined && person.grantee === undefined) return true;
  if (person?.grantee?.signOn?.isRejected === true) return false;
  const rule = rulesFor(records, prefix, level).rules.find(({ id }) => id === ruleId);
  const RequestAccess = (asking: Scope): Iterable<Requirement> =>
    toRequestIf(asking, prefix, () => {
      const ids = holderIdsOf(records, asking.caller.principal);
      if (rule !== undefined && !isAmong(rule.requesters, ids)) throw denied("no_rule");
      requireAllOf(asking, { prefix, level });
    });
  return callersNamed(deps, holder?.name ?? "").some((requester) => {
    try {
      return predict(deps, requester, (call) =>
        required({ RequestAccess }, call, "RequestAccess", {}),
      );
    } catch (error) {
      if (error instanceof RefusedError) return false;
      throw error;
    }
  });
}

/** As if the caller had not approved yet. */
export async function toApprove(
  scope: Scope,
  { id }: PartialRequest<"ApproveAccessRequest">,
): Promise<Iterable<Requirement>> {
  const found = id === undefined ? undefined : findRequest(scope.records, id);
  const isLimited = found && partyOf(scope)(found) === "approver" && (await isBeyond(scope, found));
  const except = found ? await innerFolders(scope, found.prefix) : [];
  return (function* () {
    const request = yield* toDecide(scope, id);
    requireAllOf(scope, { prefix: request.prefix, level: request.level, except });
    if (isLimited) throw denied("limited");
    yield { grantsAccessTo: request.holder?.name ?? "" };
  })();
}

/** The handler returns only what the caller may see. */
function toListOwn(scope: Scope, request: PartialRequest<"ListGrants">): readonly Permission[] {
  return [unlessDenied(onFolder(scope, folderIn(request)))];
}

/** A manager must not end an owner's grant, neither by revoking it nor by replacing it. */
function guardOwnership(
  scope: Scope,
  holder: string | undefined,
  prefix: string | undefined,
  wouldEnd: (grant: Grant) => boolean,
): void {
  if (holder === undefined || prefix === undefined || parseReadersFolder(holder)) return;
  const { records, deps } = scope;
  const endsOwnership = holdersNamed(records, holderName(scope, holder))
    .flatMap(({ id }) => records.get(recordTables.grants, id)?.grants ?? [])
    .filter((each) => each.level === "own" && isInForce(each, deps.clock.now()))
    .some((each) => each.prefix === prefix && wouldEnd(each));
  if (endsOwnership) requireMayEndOwnership(scope, holder, prefix);
}

/** A grant only allows, so revoking one gives nobody anything. */
export function* toRevoke(
  scope: Scope,
  { holder, prefix: text }: Partial<RequestOf<"DeleteGrant">>,
): Iterable<Requirement> {
  const prefix = text && revokedPrefix(scope, scope.records, { holder, prefix: text });
  // An owner may give up a share that the readers of their own folder have, whatever its source.
  const readers = parseReadersFolder(holder);
  const isGivenUp = readers !== undefined && ownGrantOf(scope, readers) !== undefined;
  if (isGivenUp && !isMet(scope, [onFolder(scope, prefix)])) {
    yield onFolder(scope, readers);
    yield unlessDenied(onFolder(scope, prefix));
    return;
  }
  yield onFolder(scope, prefix);
  guardOwnership(scope, holder, prefix, () => true);
}

export const grantRequirements: RequirementTable<OperationOf<"Grants">, PendingRequirements> = {
  PutGrant: async (scope, request) => {
    const { holder, level, durationSeconds = Infinity } = request;
    const until = scope.deps.clock.now() + durationSeconds * 1_000;
    // A manager needs a permanent grant on the source to share it, even for a temporary share.
    const to = parseReadersFolder(holder) ? { isShare: true, until: Infinity } : { holder, until };
    const prefix = await targetIn(scope, request);
    const requirements = await toDelegate(scope, {
      prefix,
      level,
      needsOwner: level === "own",
      ...to,
    });
    return (function* () {
      yield* requirements;
      // A temporary grant replaces no permanent one.
      const isReplaced = ({ expiresAt }: Grant): boolean =>
        until === Infinity || expiresAt !== undefined;
      guardOwnership(scope, holder, prefix, isReplaced);
    })();
  },
  DeleteGrant: toRevoke,
  ListGrants: toListOwn,
  PutApprovalRule: (scope, request) =>
    toDelegate(scope, { prefix: folderIn(request), level: request.level, until: Infinity }),
  // The rules of the enclosing folder then apply.
  DeleteApprovalRule: (scope, request) =>
    toDelegate(scope, { prefix: folderIn(request), level: "manage", until: Infinity }),
  ListApprovalRules: toListOwn,
  RequestAccess: async (scope, request) => {
    const { level = "list", breakGlass } = request;
    const prefix = await targetIn(scope, request);
    if (prefix === undefined) return toRequestAny(scope, { breakGlass });
    return toRequestIf(scope, prefix, () => {
      ruleFor(scope, { level, prefix, breakGlass });
      requireAllOf(scope, { prefix, level });
    });
  },
  ListAccessRequests: (scope) => toListOwn(scope, {}),
  DescribeAccessRequest: (scope, { id }) => onRequest(scope, id, "ListAccessRequests"),
  ApproveAccessRequest: async (scope, request) => {
    const requirements = await toApprove(scope, request);
    return (function* () {
      yield* requirements;
      const found = findRequest(scope.records, request.id ?? "");
      const { approvals = [] } = found ?? {};
      if (approvals.some((step) => isByCaller(scope, step))) throw denied("twice");
      if (found !== undefined && !couldRequest(scope, found)) throw denied("requester");
    })();
  },
  RejectAccessRequest: (scope, { id }) => toDecide(scope, id),
  EndAccessRequest: (scope, { id }) => onRequest(scope, id, "DeleteGrant"),
};
