// Explains why a request is allowed or denied: every relevant statement, and why those that do not
// apply did not match. It makes the same checks as decide.ts, without stopping early.
import type { CompiledStatement } from "./compiled-policy.ts";
import {
  covers,
  decide,
  policiesOf,
  policySources,
  questionOf,
  type AccessPolicies,
  type AccessRequest,
  type AttachedPolicy,
  type Decision,
  type PolicySource,
  type StatementQuestion,
  isDenied,
  isRuledOut,
  reachOf,
  matchesAction,
  matchesResource,
} from "./decide.ts";
import { type PolicyCondition, isNegated } from "./policy-condition.ts";
import type { PolicyStatement, Clause } from "./policy-document.ts";
import { displayText } from "./policy-json.ts";

export interface Explanation {
  readonly request: AccessRequest;
  readonly decision: Decision;
  readonly considered: readonly ConsideredStatement[];
}

export interface LocatedStatement {
  readonly source: PolicySource;
  /** The name of its policy. */
  readonly policy: string;
  /** Its index in the policy, from 0. */
  readonly place: number;
  readonly statement: PolicyStatement;
}

export interface ConsideredStatement extends LocatedStatement {
  /** Why it does not apply; empty if it does. */
  readonly misses: readonly Miss[];
}

/** The elements of a statement that do not cover the request. */
export type Miss =
  | { readonly kind: "principal" | "action" | "resource" }
  /** It names a deleted principal that had the caller's name. */
  | { readonly kind: "namesake" }
  | {
      readonly kind: "condition";
      readonly condition: PolicyCondition;
      /** The request's values for the key; empty if the key is absent. */
      readonly found: readonly string[];
    };

export function explainDecision(request: AccessRequest, policies: AccessPolicies): Explanation {
  const question = questionOf(request);
  const considered = policySources.flatMap((source) =>
    policiesOf(policies, source).flatMap((attached) =>
      attached.policy.statements.map((compiled) => ({
        source,
        policy: attached.name,
        place: compiled.place,
        statement: compiled.statement,
        misses: missesOf(compiled, question, { source, attached }),
      })),
    ),
  );
  return { request, decision: decide(request, policies), considered };
}

/** Returns the statements for which `explainDecision` finds no miss, at the cost of a decision. */
export function findApplying(
  request: AccessRequest,
  policies: AccessPolicies,
): readonly LocatedStatement[] {
  const question = questionOf(request);
  const applying: LocatedStatement[] = [];
  const collect = (source: PolicySource, attached: AttachedPolicy): void => {
    if (isRuledOut(attached, "allow", question)) return;
    for (const compiled of attached.policy.statements) {
      const { statement, place } = compiled;
      if (source === "resource" && !isReached(statement, question, attached.named)) continue;
      if (!covers(compiled, question)) continue;
      applying.push({ source, policy: attached.name, place, statement });
    }
  };
  for (const source of policySources) {
    for (const attached of policiesOf(policies, source)) collect(source, attached);
  }
  return applying;
}

function missesOf(
  compiled: CompiledStatement,
  question: StatementQuestion,
  { source, attached }: { readonly source: PolicySource; readonly attached: AttachedPolicy },
): readonly Miss[] {
  const { statement, conditions } = compiled;
  const isAbout = source !== "resource" || isReached(statement, question, attached.named);
  const isNamesake = !isAbout && isReached(statement, question, undefined);
  const elements = {
    principal: isAbout || isNamesake,
    action: matchesAction(compiled, question),
    resource: matchesResource(compiled, question),
  };
  const kinds = (["principal", "action", "resource"] as const).filter((kind) => !elements[kind]);
  const unmet = conditions.filter(({ holds }) => !holds(question));
  return [
    ...(isNamesake ? [{ kind: "namesake" as const }] : []),
    ...kinds.map((kind) => ({ kind })),
    ...unmet.map(({ condition }) => ({
      kind: "condition" as const,
      condition,
      found: question.context(condition.key.toLowerCase()) ?? [],
    })),
  ];
}

function isReached(
  { effect, principals }: PolicyStatement,
  { caller }: StatementQuestion,
  named: AttachedPolicy["named"],
): boolean {
  return effect === "deny"
    ? isDenied(principals, caller, named)
    : reachOf(principals, caller, named) !== undefined;
}

const kindNames: Readonly<Record<PolicySource, string>> = {
  identity: "identity-based policy",
  boundary: "permissions boundary",
  session: "session policy",
  resource: "resource-based policy",
};

/** The end of AWS's message "User: ... is not authorized to perform: ...". */
export function denialReason(
  decision: Exclude<Decision, { readonly allowed: true }>,
  action: string,
): string {
  switch (decision.reason) {
    case "explicit_deny": {
      const kind = kindNames[decision.by.source];
      return `with an explicit deny in ${kind.startsWith("i") ? "an" : "a"} ${kind}`;
    }
    case "no_allow":
      return `because no ${kindNames[decision.source]} allows the ${action} action`;
    case "too_costly":
      return "because its policies are too costly to evaluate";
  }
}

/** More statements than this about other resources are only counted. */
const maxAboutOthers = 3;

/**
 * The decision, then one message for each statement that covers the action. Statements on other
 * actions are omitted, because they are many and do not help.
 */
export function describeExplanation(
  explanation: Explanation,
  who = explanation.request.caller.arn,
): readonly string[] {
  const { request, decision, considered } = explanation;
  const { action, resource } = request;
  const attempt = `${action}${resource === "*" ? "" : ` on ${resource}`}`;
  const onAction = considered.filter(({ misses }) => !misses.some(({ kind }) => kind === "action"));
  const elsewhere = onAction.filter(({ misses }) => misses.some(({ kind }) => kind === "resource"));
  const omitted = new Set(elsewhere.length > maxAboutOthers ? elsewhere : []);
  return [
    decision.allowed
      ? `${who} may call ${attempt}.`
      : `${who} may not call ${attempt}, ${denialReason(decision, action)}.`,
    ...onAction.flatMap((each) => (omitted.has(each) ? [] : describeStatement(each, request))),
    ...(omitted.size > 0
      ? [`${omitted.size} statements allow or deny it only on other resources.`]
      : []),
    ...(onAction.length === 0 ? [`No policy statement applies to ${action}.`] : []),
  ];
}

function describeStatement(considered: ConsideredStatement, request: AccessRequest): string {
  const { source, policy, place, statement, misses } = considered;
  const sid = statement.sid === undefined ? "" : ` (${displayText(statement.sid)})`;
  const name = `Statement[${place}]${sid} of the ${kindNames[source]} ${displayText(policy)}`;
  const verb = statement.effect === "allow" ? "allow" : "deny";
  if (misses.length === 0) return `${name} ${describeEffect(considered, request)}.`;
  const reasons = misses.map((miss) => describeMiss(miss, considered)).join("; ");
  return `${name} would ${verb} it, but does not apply: ${reasons}.`;
}

/**
 * A statement that names only the account, as a key's default policy does, is not enough by itself.
 * The caller also needs an Allow of their own.
 */
function describeEffect(
  { source, statement }: LocatedStatement,
  { caller }: AccessRequest,
): string {
  if (statement.effect === "deny") return "denies it";
  const isDelegated = source === "resource" && reachOf(statement.principals, caller) === "account";
  return isDelegated ? "leaves it to the caller's own policies and grants" : "allows it";
}

function describeMiss(miss: Miss, { statement }: ConsideredStatement): string {
  switch (miss.kind) {
    case "principal":
      return "its principal does not match the caller";
    case "namesake":
      return "it names a deleted principal with the caller's name; put the policy again to name the caller";
    case "action":
      return `the action is ${outside(statement.actions)}`;
    case "resource":
      return `the resource is ${outside(statement.resources)}`;
    case "condition":
      return describeCondition(miss.condition, miss.found);
  }
}

function outside({ sense, items }: Clause<string>): string {
  return `${sense === "these" ? "not" : "excluded by"} ${listed(items)}`;
}

function describeCondition(condition: PolicyCondition, found: readonly string[]): string {
  const { key, values } = condition;
  const state = found.length === 0 ? "is not in the request" : `is ${listed(found)}`;
  const wants = isNegated(condition) ? "excludes" : "requires";
  return `${key} ${state}, and ${operatorName(condition)} ${wants} ${listed(values)}`;
}

export function conditionText(condition: PolicyCondition): string {
  return `${condition.key} ${operatorName(condition)} ${listed(condition.values)}`;
}

const prefixes = { one_value: "", for_all_values: "ForAllValues:", for_any_value: "ForAnyValue:" };

function operatorName({ operator, quantifier, whenMissing }: PolicyCondition): string {
  return `${prefixes[quantifier]}${operator}${whenMissing === "holds" ? "IfExists" : ""}`;
}

/** Enough for the ARN of a secret with a long name. */
const maxListed = { texts: 5, characters: 200 } as const;

function listed(texts: readonly string[]): string {
  const shown = texts
    .slice(0, maxListed.texts)
    .map((text) => displayText(text, maxListed.characters))
    .join(" or ");
  const more = texts.length - maxListed.texts;
  return more > 0 ? `${shown} or ${more} more` : shown;
}
