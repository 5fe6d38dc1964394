// The operations on access requests. Who may call them is decided in requirements.ts.
import { exceptionsOf, prefixText, withExceptions } from "../../core/access/grant-scope.ts";
import { assert } from "../../base/assert.ts";
import { hex } from "../../base/bytes.ts";
import { optionalTime } from "../../base/ids.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { AccessRequest, AccessRequestStep, Grant } from "../../generated/record-types.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import { changeShared } from "../../core/services/access/change-access.ts";
import { contentsOf, readPage } from "../../core/services/all-records.ts";
import { holdersNamed, requesterName } from "../../core/services/authorization/grant-holders.ts";
import { changeRecords, type PlannedRecords } from "../../core/services/change-records.ts";
import type { AuthorizedCall, Handler, OperationCall } from "../../core/services/operation-call.ts";
import { addGrant, isDeniedSecret } from "./folders.ts";
import { remainingAccess } from "./remaining-access.ts";
import {
  allTables,
  closeRequest,
  findRequest,
  idAt,
  isByCaller,
  pendingMs,
  stateOf,
  stepOf,
  tablesOf,
} from "../../core/services/access/request-records.ts";
import { partyOf, ruleFor } from "./requirements.ts";
import { lapsedApprovals } from "./standing-approvals.ts";
import { innerFolders, targetOf, requestedTerms } from "./targets.ts";
import { holderName, needHolder } from "../../core/services/access/holder-names.ts";
import { findMissingSources } from "./missing-sources.ts";
import { alsoOpens } from "./shares.ts";
import { invalid } from "../../contract/errors/invalid.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";

const maxBreakGlassSeconds = 3_600;
const maxPending = 10;
const maxDaily = 100;
const maxExceptions = 50;

type Response = ResponseOf<"DescribeAccessRequest">;

export const requestAccess: Handler<"RequestAccess"> = async (call, wanted) => {
  const { deps, caller } = call;
  const { level, reason, durationSeconds: seconds, breakGlass: isBreakGlass = false } = wanted;
  const { prefix, named } = await targetOf(call, wanted);
  if (reason.trim() === "") throw invalid("reason", "not be blank");
  const exceptions = await exceptionsFor(call, prefix);
  const recent = await recentRequests(call, { isBreakGlass });
  const requested = stepOf(call);
  const id = `${idAt(requested.at)}-${hex(deps.entropy.bytes(4))}`;
  return change(call, { isBreakGlass }, (records) => {
    const rule = ruleFor({ records, caller }, { ...wanted, prefix });
    requireAtMost(
      seconds,
      Math.min(rule.maxSeconds, isBreakGlass ? maxBreakGlassSeconds : Infinity),
    );
    const request: AccessRequest = {
      id,
      level,
      prefix,
      named,
      seconds,
      requestedSeconds: seconds,
      reason,
      isBreakGlass,
      requested,
      state: "pending",
      holder: needHolder(call, records, requesterName(caller.principal) ?? ""),
      ruleId: rule.id,
      approverIds: rule.approvers.map((each) => each.id),
      required: isBreakGlass ? 0 : rule.required,
      approvals: [],
    };
    const pending = recent
      .filter(({ state }) => state === "pending")
      .flatMap((each) => findRequest(records, each.id) ?? [])
      .filter((each) => stateOf(records, each, requested.at) === "pending");
    const repeated = pending.find((each) => isRepeatOf(each, request));
    if (repeated !== undefined) return repeated;
    if (recent.length >= maxDaily) {
      throw refuseCall("access_limit", { what: "daily_requests", limit: maxDaily });
    }
    if (pending.length >= maxPending) {
      throw refuseCall("access_limit", { what: "pending_requests", limit: maxPending });
    }
    return store(records, request, requested, exceptions);
  });
};

export const approveAccessRequest: Handler<"ApproveAccessRequest"> = async (call, approval) => {
  const found = needRequest(call, approval.id);
  const exceptions = await exceptionsFor(call, found.prefix);
  const lapsed = await lapsedApprovals(call, found);
  return changeIn(call, found, ["pending"], (records, request) => {
    const { durationSeconds: seconds = request.seconds } = approval;
    requireAtMost(seconds, request.seconds);
    const step = stepOf(call);
    const standing = request.approvals.filter(
      ({ name, at }) => !lapsed.some((each) => each.name === name && each.at === at),
    );
    return store(
      records,
      { ...request, seconds, approvals: [...standing, step] },
      step,
      exceptions,
    );
  });
};

export const rejectAccessRequest: Handler<"RejectAccessRequest"> = (call, { id }) =>
  changeIn(call, needRequest(call, id), ["pending"], (records, request) =>
    closeRequest(records, request, { state: "rejected", closed: stepOf(call) }),
  );

export const endAccessRequest: Handler<"EndAccessRequest"> = async (call, { id }) => {
  const found = needRequest(call, id);
  const response = await changeIn(call, found, ["pending", "approved"], (records, request) =>
    closeRequest(records, request, { state: "ended", closed: stepOf(call) }),
  );
  const { holder, prefix, expiresAt } = needRequest(call, id);
  if (holder === undefined || expiresAt === undefined) return response;
  return { ...response, warnings: await remainingAccess(call, { holder: holder.name, prefix }) };
};

export const describeAccessRequest: Handler<"DescribeAccessRequest"> = async (call, { id }) => ({
  request: await requestView(call, needRequest(call, id)),
});

export const listAccessRequests: Handler<"ListAccessRequests"> = async (call, request) => {
  const { deps, caller } = call;
  const { state } = request;
  const records = recordsIn(deps.group.view);
  const party = partyOf({ deps, caller, records });
  const requester = request.requester && holderName(call, request.requester);
  const ids = requester && new Set(holdersNamed(records, requester).map(({ id }) => id));
  const isManaged = ({ prefix }: AccessRequest): boolean =>
    mayOnFolder(call, "ListAccessRequests", prefix) && !isDeniedSecret(call, prefix);
  const tables = allTables.map((each) => each.requests);
  const page = await readPage(call, "ListAccessRequests", tables, {
    nextToken: request.nextToken,
    filter: { state, requester },
    matches: (each) =>
      (!ids || ids.has(each.holder?.id ?? "")) &&
      (party(each) !== undefined || isManaged(each)) &&
      (state === undefined || state === stateOf(records, each, deps.clock.now())),
  });
  return {
    requests: await Promise.all(page.records.map((each) => requestView(call, each))),
    nextToken: page.nextToken,
  };
};

/** Stores the request, and makes its grant once it has all approvals. */
function store(
  records: PlannedRecords,
  request: AccessRequest,
  last: AccessRequestStep,
  exceptions: readonly string[],
): AccessRequest {
  const prefix = withExceptions(request.prefix, exceptions);
  const { id, level, holder, seconds, approvals, required } = request;
  const tables = tablesOf(request);
  const expiresAt = last.at + seconds * 1_000;
  const isApproved = approvals.length >= required;
  if (isApproved && holder !== undefined) {
    const origin = { grantedBy: last.name, createdAt: last.at, isRequested: true };
    addGrant(records, tables.grants, holder, { id, level, prefix, expiresAt, ...origin });
  }
  const stored = isApproved ? { ...request, state: "approved", expiresAt } : request;
  records.put(tables.requests, id, stored);
  return stored;
}

function needRequest({ deps }: OperationCall, id: string): AccessRequest {
  const found = findRequest(recordsIn(deps.group.view), id);
  assert(found !== undefined, "a call is authorized only for an access request that exists");
  return found;
}

async function change(
  call: AuthorizedCall,
  { isBreakGlass }: Pick<AccessRequest, "isBreakGlass">,
  plan: (records: PlannedRecords) => AccessRequest,
): Promise<Response> {
  const request = await (isBreakGlass ? changeRecords : changeShared)(call, plan);
  return { request: await requestView(call, request) };
}

/** Throws `access_request_closed` unless the request is in one of `states`. */
function changeIn(
  call: AuthorizedCall,
  found: AccessRequest,
  states: readonly string[],
  plan: (records: PlannedRecords, request: AccessRequest) => AccessRequest,
): Promise<Response> {
  return change(call, found, (records) => {
    const request = findRequest(records, found.id) ?? found;
    const state = stateOf(records, request, call.deps.clock.now());
    if (!states.includes(state)) throw refuseCall("access_request_closed", { state });
    return plan(records, request);
  });
}

function requireAtMost(seconds: number, max: number): void {
  if (seconds > max) throw refuseCall("access_request_too_long", { maxSeconds: max });
}

/** The folders that the grant leaves out. Throws `access_request_too_wide`. */
async function exceptionsFor(call: OperationCall, prefix: string): Promise<readonly string[]> {
  const inner = await innerFolders(call, prefix);
  if (inner.length <= maxExceptions) return inner;
  throw refuseCall("access_request_too_wide", { prefix: prefixText(prefix) });
}

/** The caller's of the last day. Concurrent requests miss each other, and may exceed the limits. */
async function recentRequests(
  call: OperationCall,
  kind: Pick<AccessRequest, "isBreakGlass">,
): Promise<readonly AccessRequest[]> {
  const { group, clock } = call.deps;
  await group.readBarrier(call.caller);
  const from = idAt(clock.now() - pendingMs);
  const requests: AccessRequest[] = [];
  for await (const [each] of contentsOf(group.view, tablesOf(kind).requests, "", from)) {
    if (isByCaller(call, each.requested)) requests.push(each);
  }
  return requests;
}

function isRepeatOf(one: AccessRequest, other: AccessRequest): boolean {
  const fields = ["level", "prefix", "named", "requestedSeconds", "reason", "ruleId"] as const;
  return one.holder?.id === other.holder?.id && fields.every((key) => one[key] === other[key]);
}

function grantOf(records: RecordReader, request: AccessRequest): Grant | undefined {
  const { grants = [] } = records.get(tablesOf(request).grants, request.holder?.id ?? "") ?? {};
  return grants.find(({ id }) => id === request.id);
}

async function sourcesView(call: OperationCall, request: AccessRequest, grant: Grant | undefined) {
  const { level, prefix, seconds, holder } = request;
  const expiresAt = call.deps.clock.now() + seconds * 1_000;
  const terms = grant ?? (await requestedTerms(call, { level, prefix, expiresAt }));
  const { missingShares } = await findMissingSources(call, terms, holder?.name);
  return { alsoOpens: alsoOpens(call.deps, terms), missingShares };
}

async function requestView(
  call: OperationCall,
  request: AccessRequest,
): Promise<NonNullable<Response["request"]>> {
  const { id, level, reason, required, requested, approvals, closed } = request;
  const records = recordsIn(call.deps.group.view);
  // Until the requester has access, whether the name is a secret's is not theirs to know.
  const isHidden = request.expiresAt === undefined && isByCaller(call, requested);
  const state = stateOf(records, request, call.deps.clock.now());
  const grant = grantOf(records, request);
  return {
    id,
    level,
    reason,
    required,
    state,
    requester: requested?.name,
    prefix: (isHidden ? request.named : undefined) ?? prefixText(request.prefix),
    hasExceptions: exceptionsOf(grant?.prefix ?? "").length > 0 || undefined,
    durationSeconds: request.seconds,
    breakGlass: request.isBreakGlass,
    createdDate: optionalTime(requested?.at),
    expiresDate: optionalTime(request.expiresAt),
    approvedBy: approvals.map(({ name }) => name),
    closedBy: closed?.name,
    ...(["pending", "approved"].includes(state) && (await sourcesView(call, request, grant))),
  };
}
