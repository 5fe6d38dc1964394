// ExplainDecision, TestAccess and CheckPermissions: why a request was denied, and whether one would
// be allowed. A simulated request is evaluated by the function that the real one uses.
import { policiesOf } from "../../access/decide.ts";
import { explainDecision as explanationOf } from "../../access/explain-decision.ts";
import { describeRefusal, refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import { actionNamed, operations, type RequestOf } from "../../../contract/operations.ts";
import type { Principal } from "../../access/principal.ts";
import { unmatchedHolders } from "../access/unmatched-names.ts";
import { callersNamed } from "../prediction/callers.ts";
import { roleResource } from "../access/requirements.ts";
import type { Authorize, Simulation } from "../authorization/authorization.ts";
import type { Reasons } from "../authorization/decisions.ts";
import { effectivePolicies } from "../authorization/effective-policies.ts";
import { evaluationOf } from "../authorization/evaluation.ts";
import type { Resource } from "../authorization/resource.ts";
import { findKey, keyResource, keySearch } from "../keys/find-key.ts";
import { callWith, type Handler, type OperationCall } from "../operation-call.ts";
import { memberIds, queryMember } from "../reports/member-queries.ts";
import { enforce, isDenial } from "../requirements.ts";
import { WorkSlices } from "../work-slices.ts";
import { planAll } from "../secrets/batch-change.ts";
import { addressedCaller } from "../regions/stand-in.ts";
import { definitionName } from "../../../contract/environment-definition.ts";
import {
  explainLevel,
  hasLevel,
  parseLevelQuestion,
  type LevelOutcome,
  type LevelQuestion,
} from "./explain-level.ts";
import { operationOf, simulatedRequest, type AccessQuery } from "./simulated-request.ts";
import { unqualified } from "../../access/secret-actions.ts";
import { holderName, needHolder } from "../access/holder-names.ts";
import { environmentNeeds, requirementsOf } from "./requirements.ts";

export const explainDecision: Handler<"ExplainDecision"> = async (call, { decisionId }) => {
  // The leader authorizes writes, and a client such as a browser or one behind a load balancer
  // cannot choose its node. So fetch the decision from the node that its ID names.
  const node = memberIds(call).find((each) => decisionId.startsWith(`${each}/`));
  const found =
    call.deps.access.decisions.find(decisionId) ??
    (node === undefined ? null : await queryMember(call, node, "FindDecision", decisionId));
  if (found === null || typeof found === "string") {
    throw refuseCall("decision_unknown", { decision: decisionId, isSilent: found !== null });
  }
  return {
    decidedDate: found.decidedAt,
    reasons: (await redactedFor(call, found)) ?? found.reasons,
  };
};

/** A person who can sign in as several principals is allowed what one of them is. */
export const testAccess: Handler<"TestAccess"> = async (call, query) => {
  const { known, clock } = call.deps.access;
  const holder = holderName(call, query.principal);
  const { name } = needHolder(call, known.records, query.principal);
  const notes = await unmatchedHolders(call, [holder]);
  if (!query.action.includes(":")) {
    const question = parseLevelQuestion(call, holder, query);
    const { principal, outcome } = await testLevel(call, callersNamed(call.deps, name), question);
    const sentence = explainLevel(call, question, principal, outcome);
    return { allowed: outcome === "allowed", reasons: [...notes, sentence] };
  }
  const results = [];
  for (const principal of callersNamed(call.deps, name)) {
    const isDisabled = typeof effectivePolicies(principal, known, clock.now()) === "string";
    const disabled = { allowed: false, reasons: [`${principal.arn} is disabled.`] };
    results.push(isDisabled ? disabled : await tested(call, principal, query));
  }
  const unbound = { allowed: false, reasons: [`No binding lets ${holder} sign in.`] };
  const { allowed, reasons } = results.find((each) => each.allowed) ?? results[0] ?? unbound;
  return { allowed, reasons: [...notes, ...reasons] };
};

async function testLevel(
  call: OperationCall,
  principals: readonly Principal[],
  question: LevelQuestion,
): Promise<{ readonly principal: Principal | undefined; readonly outcome: LevelOutcome }> {
  const { requestId, deadlineMs } = call.caller;
  for (const principal of principals) {
    const theirs = callWith(call, { caller: { principal, requestId, deadlineMs } });
    if (!hasLevel(theirs, question)) continue;
    const read = { action: "secretsmanager:GetSecretValue", resource: question.prefix };
    const isEnvironment =
      call.deps.group.view.secret(definitionName(question.prefix)) !== undefined;
    const lacksSource =
      question.level === "read" && isEnvironment && (await simulate(theirs, read, () => undefined));
    return { principal, outcome: lacksSource ? "sources" : "allowed" };
  }
  return { principal: principals[0], outcome: "denied" };
}

async function tested(call: OperationCall, principal: Principal, query: AccessQuery) {
  const { arn } = principal;
  const { requestId, deadlineMs } = call.caller;
  const decisions: { first?: Reasons; denial?: Reasons } = {};
  const denial = await simulate(
    callWith(call, { caller: { principal, requestId, deadlineMs } }),
    query,
    (reasons, outcome) => {
      decisions.first ??= reasons;
      if (outcome === "denied") decisions.denial = reasons;
    },
  );
  const headline = `${arn} may ${denial === undefined ? "" : "not "}call ${query.action}.`;
  // Even redacted reasons would name an environment's source that the caller may not know of.
  const { first, denial: last } = decisions;
  const isRead =
    /:Get(SecretValue|Environment)$/i.test(query.action) &&
    denial?.refusal.code === "access_denied";
  if (isRead && last && last !== first && (await redactedFor(call, last))) {
    return { allowed: false, reasons: [headline, redactionNote(last)] };
  }
  return {
    allowed: denial === undefined,
    reasons: await explanation(call, { ...decisions, headline }, denial),
  };
}

interface Simulated {
  readonly headline: string;
  /** Explains the decision on the first permission that the request requires. */
  readonly first?: Reasons;
  /** Explains the denied permission. Absent if the request is allowed. */
  readonly denial?: Reasons;
}

async function explanation(
  call: OperationCall,
  { headline, first, denial }: Simulated,
  error: RefusedError | undefined,
): Promise<readonly string[]> {
  const explained = async (reasons: Reasons) =>
    (await redactedFor(call, reasons)) ?? reasons.reasons;
  if (error === undefined) return first === undefined ? [headline] : explained(first);
  // These errors reveal details of the first resource: its KMS key or its managing service.
  const isRevealing = ["kms_access_denied", "secret_managed"].includes(error.refusal.code);
  if (isRevealing && first !== undefined && (await redactedFor(call, first)) !== undefined) {
    return [headline, redactionNote(first)];
  }
  return denial === undefined ? [headline, describeRefusal(error.refusal)] : explained(denial);
}

/** Reveals no more than making the calls would. A denial is not kept for ExplainDecision. */
export const checkPermissions: Handler<"CheckPermissions"> = async (call, { checks = [] }) => {
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  const allowed: boolean[] = [];
  for (const check of checks) {
    if (slices.isOver()) await slices.rest();
    const isOpen = (check.resource ?? check.request) === undefined;
    const denial = await simulate(call, check);
    // An approval rule decides that denial, whatever the policies allow.
    const isFinal = !isOpen || denial?.refusal.code === "access_request_denied";
    allowed.push(denial === undefined || (!isFinal && isAllowedSomewhere(call, check.action)));
  }
  return { allowed };
};

/** Returns the denial that the caller's request would get, if any. Changes and records nothing. */
async function simulate(
  { deps: real, caller: given, keyring }: OperationCall,
  query: AccessQuery,
  onDecision?: Simulation["onDecision"],
): Promise<RefusedError | undefined> {
  const operation = operationOf(query.action);
  const { request, keys } = simulatedRequest(real, operation, query);
  const simulation = onDecision && { keys, onDecision };
  // A check that only chooses between requirements decides nothing, so it is not explained.
  const probe = onDecision && { keys, onDecision: () => undefined };
  const authorize: Authorize = (requester, action, resource) =>
    real.authorize(
      {
        ...requester,
        onAllowed: undefined,
        silent: true,
        simulation: requester.silent ? probe : simulation,
      },
      action,
      resource,
    );
  const deps = { ...real, authorize, isSimulated: true } as const;
  const call = {
    deps,
    caller: addressedCaller(deps, given, request["secretId"] ?? request["arn"]),
    keyring,
  };
  try {
    if (operation === undefined) {
      const action = actionNamed(query.action)?.action ?? query.action;
      enforce(call, [{ action, resource: resourceOfAction(call, action, query.resource) }]);
      return undefined;
    }
    enforce(call, await requirementsOf(call, operation, request));
    // CheckPermissions is open to every caller, so it does not decrypt whole environments.
    const needs = simulation && (await environmentNeeds(call, operation, request));
    if (needs) enforce(call, needs.permissions(call));
    if (operation === "ChangeSecrets") await rehearse(call, request);
    return undefined;
  } catch (error) {
    if (isDenial(error)) return error;
    throw error;
  }
}

/**
 * Plans a batch without committing it, because planning authorizes each step. The planner would
 * reveal whether a value equals that of an existing version, so a version whose ID exists gets a
 * new ID. An error other than a denial ends the plan, as it would for a real request.
 */
async function rehearse(
  call: OperationCall,
  { changes = [], clientRequestToken }: Partial<RequestOf<"ChangeSecrets">>,
): Promise<void> {
  const { entropy, group } = call.deps;
  const token = clientRequestToken ?? entropy.uuid();
  const newIds = new Map<string, string>();
  const renamed = changes.map((change) => ({
    ...change,
    versions: change.versions?.map((version) => {
      const id = version.versionId ?? token;
      if (group.view.secret(change.name)?.versions.has(id) !== true) return version;
      const versionId = newIds.get(id) ?? entropy.uuid();
      newIds.set(id, versionId);
      return { ...version, versionId };
    }),
  }));
  await planAll(call, renamed, token).catch((error: unknown) => {
    if (isDenial(error) || !(error instanceof RefusedError) || error.refusal.code === "timed_out") {
      throw error;
    }
  });
}

/** The resource for an action without an operation: a dependent action, or another service's. */
function resourceOfAction(call: OperationCall, action: string, named = "*"): Resource | undefined {
  if (named === "*") return undefined;
  if (action.startsWith("sts:")) return roleResource(call, named);
  const search = keySearch(call.deps);
  return action.startsWith("kms:")
    ? keyResource(search.identity, named, findKey(search, named))
    : { named, arn: unqualified(named) };
}

/** Returns the redacted reasons, or undefined if the caller may see the full ones. */
async function redactedFor(
  call: OperationCall,
  reasons: Reasons,
): Promise<readonly string[] | undefined> {
  const { needs = [], redacted = [] } = reasons.restricted ?? {};
  for (const check of needs) {
    const denial = await simulate(call, check).catch((error: unknown) => {
      if (error instanceof RefusedError) return error;
      throw error;
    });
    if (denial !== undefined) return [...redacted, redactionNote(reasons)];
  }
  return undefined;
}

/** The note does not depend on whether the resource exists or has a policy. */
function redactionNote({ restricted }: Reasons): string {
  const action = restricted?.needs[0]?.action ?? "";
  return `The statements are explained as if the resource had no tags or policy. Seeing its own needs ${action}, and permission to get its policy.`;
}

/** Whether statements allow the action for some resource or under some condition. */
function isAllowedSomewhere({ deps, caller }: OperationCall, named: string): boolean {
  const { known, region, clock } = deps.access;
  const operation = operationOf(named);
  const action = operation === undefined ? named : operations[operation].action;
  const now = clock.now();
  const effective = effectivePolicies(caller.principal, known, now);
  if (typeof effective === "string" || actionNamed(action)?.about !== "resource") return false;
  const permission = { requester: caller, action, resource: undefined };
  const { request, policies } = evaluationOf(permission, { known, effective, region, now });
  const covering = explanationOf(request, policies).considered.filter(({ misses }) =>
    misses.every(({ kind }) => kind !== "action"),
  );
  const isDeniedEverywhere = covering.some(
    ({ statement: { effect, resources, conditions }, misses }) =>
      effect === "deny" && misses.length + conditions.length === 0 && resources.sense === "these",
  );
  const limits = (["boundary", "session"] as const).filter(
    (each) => policiesOf(policies, each).length > 0,
  );
  const allows = (source: string): boolean =>
    covering.some((each) => each.source === source && each.statement.effect === "allow");
  // A batch needs no Allow of its own.
  const needed = operation === "ChangeSecrets" ? [] : ["identity", ...limits];
  return !isDeniedEverywhere && needed.every(allows);
}
