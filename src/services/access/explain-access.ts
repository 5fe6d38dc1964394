// Why somebody may do something, or may not: of a request that was denied, and of one that nobody
// makes.
import type { ContextKeys } from "../../access/policy-pattern.ts";
import {
  describeExplanation,
  explainDecision as explanationOf,
  type Explanation,
} from "../../access/explain-decision.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { requireAllowed, type Handler, type OperationCall } from "../operation-call.ts";
import { actionNamed, type RequestOf } from "../../contract/operations.ts";
import type { Requester } from "../authorization/authorization.ts";
import { WorkSlices } from "../search/work-slices.ts";
import { requireAccess } from "./change-access.ts";
import { entityId, parseEntity } from "./names.ts";
import { evaluationOf } from "../authorization/evaluation.ts";
import { effectivePolicies } from "../authorization/effective-policies.ts";
import { memberIds, queryMember } from "../reports/member-queries.ts";
import { supposedQuestions, type SupposedQuestion } from "./supposed-request.ts";

export const explainDecision: Handler<"ExplainDecision"> = async (call, { decisionId }) => {
  requireAllowed(call, "ExplainDecision", undefined);
  // A write is decided on the leader, and a browser or a load balancer cannot choose its node.
  const node = memberIds(call).find((each) => decisionId.startsWith(`${each}/`));
  const found =
    call.deps.access.decisions.find(decisionId) ??
    (node === undefined ? null : await queryMember(call, node, "FindDecision", decisionId));
  if (found === null || typeof found === "string") {
    throw refuseCall("decision_unknown", { decision: decisionId, isSilent: found !== null });
  }
  return { decidedDate: found.decidedAt, reasons: found.reasons };
};

export const testAccess: Handler<"TestAccess"> = async (call, request) => {
  const { access, clock, identity } = call.deps;
  const target = parseEntity(identity.account, "principal", request.principal);
  await requireAccess(call, "TestAccess", target);
  const now = clock.now();
  const { known, region } = access;
  const record = known.principal(entityId(target))?.record;
  if (record === undefined) throw refuseCall("entity_not_found", target);
  const questions = supposedQuestions(call, request);
  const { account } = identity;
  const { arn } = record;
  const principal = { arn, account, kind: "user", userId: record.uniqueId } as const;
  const effective = effectivePolicies(principal, known, now);
  if (typeof effective === "string") return { allowed: false, reasons: [`${arn} is disabled.`] };
  const explain = ({ action, resource, context }: SupposedQuestion): Explanation => {
    const asking = { requester: { principal, context }, action, resource };
    const question = evaluationOf(asking, { known, effective, region, now });
    const keys = withGiven(question.request.context, request.context);
    return explanationOf({ ...question.request, context: keys }, question.policies);
  };
  const [first, ...others] = questions;
  const decided = explain(first);
  const denial = [decided, ...others.map(explain)].find(({ decision }) => !decision.allowed);
  return { allowed: denial === undefined, reasons: describeExplanation(denial ?? decided) };
};

/** Tells no more than making the calls would. A denial is not kept for ExplainDecision. */
export const checkPermissions: Handler<"CheckPermissions"> = async (call, { checks = [] }) => {
  const { deps, caller } = call;
  await deps.group.readBarrier(caller);
  const { principal, sourceIp, userAgent } = caller;
  const requester = { principal, sourceIp, userAgent, isUntold: true } as const;
  const slices = new WorkSlices(deps.clock, caller.deadlineMs);
  const allowed: boolean[] = [];
  for (const check of checks) {
    if (slices.isOver()) await slices.rest();
    const questions = supposedQuestions(call, check);
    const isAllowed = questions.every(
      ({ action, resource, context }) =>
        deps.authorize({ ...requester, context }, action, resource) === undefined,
    );
    allowed.push(
      isAllowed ||
        (check.resource === undefined && isAllowedSomewhere(call, requester, check.action)),
    );
  }
  return { allowed };
};

/** Whether statements allow the action for some resource or under some condition. */
function isAllowedSomewhere(
  { deps }: OperationCall,
  requester: Requester,
  action: string,
): boolean {
  const { known, region, clock } = deps.access;
  const now = clock.now();
  const effective = effectivePolicies(requester.principal, known, now);
  if (typeof effective === "string" || actionNamed(action)?.about !== "resource") return false;
  const asking = { requester, action, resource: undefined };
  const { request, policies } = evaluationOf(asking, { known, effective, region, now });
  const covering = explanationOf(request, policies).considered.filter(({ misses }) =>
    misses.every(({ kind }) => kind !== "action"),
  );
  const isDeniedEverywhere = covering.some(
    ({ statement: { effect, resources, conditions }, misses }) =>
      effect === "deny" && misses.length + conditions.length === 0 && resources.sense === "these",
  );
  const limits = (["boundary", "session"] as const).filter((each) => policies[each] !== undefined);
  const allows = (source: string): boolean =>
    covering.some((each) => each.source === source && each.statement.effect === "allow");
  return !isDeniedEverywhere && ["identity", ...limits].every(allows);
}

function withGiven(
  context: ContextKeys,
  given: RequestOf<"TestAccess">["context"] = [],
): ContextKeys {
  const values = new Map<string, string[]>();
  for (const { key, value = "" } of given) {
    const name = key.toLowerCase();
    values.set(name, [...(values.get(name) ?? []), value]);
  }
  return (key) => values.get(key) ?? context(key);
}
