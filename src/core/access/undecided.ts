// Evaluation without a request. What depends on a condition key that only a real request has is
// assumed, either for the caller or against it, and the evaluator then decides as usual.
import type { CompiledStatement } from "./compiled-policy.ts";
import type { AccessPolicies, AttachedPolicy } from "./decide.ts";
import { conditionText } from "./explain-decision.ts";
import { isCovered, patternOf, type AccessQuestion } from "./policy-pattern.ts";

export interface Assumption {
  /** `caller`: such a condition holds in an Allow, and not in a Deny. */
  readonly favours: "caller" | "policy";
  /** `key` is in lower case. */
  readonly isUndecided: (key: string) => boolean;
  /** Receives what was assumed of a statement. */
  readonly onAssumed: (statement: CompiledStatement["statement"], text: string) => void;
}

export function assuming(policies: AccessPolicies, assumption: Assumption): AccessPolicies {
  const assumed = ({ name, named, policy, readsOnly }: AttachedPolicy): AttachedPolicy => {
    const statements = policy.statements.map((each) =>
      each.readsContext ? assumedStatement(each, assumption) : each,
    );
    return { name, named, policy: { statements }, readsOnly };
  };
  const { identity, boundary, session, resource, confinedTo } = policies;
  return {
    identity: identity.map(assumed),
    boundary: boundary && assumed(boundary),
    session,
    resource: resource && assumed(resource),
    confinedTo: confinedTo?.map(assumed),
  };
}

function assumedStatement(
  compiled: CompiledStatement,
  { favours, isUndecided, onAssumed }: Assumption,
): CompiledStatement {
  const { statement, place, coversAction } = compiled;
  const applies = (statement.effect === "allow") === (favours === "caller");
  /** The test's result, and the first undecided key that it read. */
  const watch = (question: AccessQuestion, test: (watched: AccessQuestion) => boolean) => {
    const keys: string[] = [];
    const context: AccessQuestion["context"] = (key) => {
      keys.push(key);
      return question.context(key);
    };
    return [test({ allowance: question.allowance, context }), keys.find(isUndecided)] as const;
  };
  return {
    statement,
    place,
    readsContext: true,
    coversAction,
    coversResource: (resource, question) => {
      const [covers, key] = watch(question, (each) => compiled.coversResource(resource, each));
      if (key === undefined || !couldMatch(compiled, resource, question)) return covers;
      onAssumed(statement, `${key} selects the resource`);
      return applies;
    },
    conditions: compiled.conditions.map(({ condition, holds }) => ({
      condition,
      holds: (question) => {
        const [result, key] = watch(question, holds);
        if (key === undefined) return result;
        onAssumed(statement, conditionText(condition));
        return applies;
      },
    })),
  };
}

/** Whether a pattern with variables matches the resource for some of their values. */
function couldMatch(
  { statement }: CompiledStatement,
  resource: string,
  { allowance }: AccessQuestion,
): boolean {
  return statement.resources.items.some((item) => {
    const text = item.replace(/\$\{[^}]*\}/g, "*");
    return (
      text !== item && isCovered(resource, patternOf([{ text, wildcards: "live" }]), allowance)
    );
  });
}
