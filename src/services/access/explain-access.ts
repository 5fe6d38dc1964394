// Why somebody may do something, or may not: of a request that was denied, and of one that nobody
// makes.
import type { ContextKeys } from "../../access/policy-pattern.ts";
import {
  describeExplanation,
  explainDecision as explanationOf,
  type Explanation,
} from "../../access/explain-decision.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { requireAllowed, type Handler } from "../operation-call.ts";
import type { RequestOf } from "../../contract/operations.ts";
import { requireAccess } from "./change-access.ts";
import { entityId, parseEntity } from "./names.ts";
import { questionOf } from "../authorization/question.ts";
import { standingOf } from "../authorization/known-principals.ts";
import { supposedQuestions, type SupposedQuestion } from "./supposed-request.ts";

export const explainDecision: Handler<"ExplainDecision"> = async (call, { decisionId }) => {
  requireAllowed(call, "ExplainDecision", undefined);
  const found = call.parts.access.decisions.find(decisionId);
  if (found === undefined) throw refuseCall("decision_unknown", { decision: decisionId });
  return { decidedDate: found.decidedAt, reasons: found.reasons };
};

export const testAccess: Handler<"TestAccess"> = async (call, request) => {
  const { access, clock, identity } = call.parts;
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
  const standing = standingOf(principal, known, now);
  if (typeof standing === "string") return { allowed: false, reasons: [`${arn} is disabled.`] };
  const explain = ({ action, resource, asked }: SupposedQuestion): Explanation => {
    const asking = { asker: { principal, asked }, action, resource };
    const question = questionOf(asking, { known, standing, region, now });
    const context = withGiven(question.request.context, request.context);
    return explanationOf({ ...question.request, context }, question.policies);
  };
  const [first, ...others] = questions;
  const decided = explain(first);
  const denial = [decided, ...others.map(explain)].find(({ decision }) => !decision.allowed);
  return { allowed: denial === undefined, reasons: describeExplanation(denial ?? decided) };
};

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
