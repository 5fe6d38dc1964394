// A parsed policy: statements whose elements are all validated, independent of their JSON form
// (AWS: IAM User Guide, "Grammar of the IAM JSON policy language").
import type { PolicyCondition } from "./policy-condition.ts";
import type { PolicyPrincipal } from "./policy-principal.ts";

/** The older version is the default, and does not support variables such as `${aws:userid}`. */
export type PolicyVersion = "2008-10-17" | "2012-10-17";

export interface PolicyDocument {
  readonly version: PolicyVersion;
  readonly id: string | undefined;
  /** At least one. */
  readonly statements: readonly PolicyStatement[];
}

/** It applies to a request when all of its clauses cover it and all of its conditions hold. */
export interface PolicyStatement {
  /** Unique in its document. */
  readonly sid: string | undefined;
  readonly effect: "allow" | "deny";
  readonly principals: Clause<PolicyPrincipal>;
  /** Case-insensitive patterns such as `secretsmanager:Get*`. */
  readonly actions: Clause<string>;
  /** Case-sensitive ARN patterns. `*` and `?` also match `:` and `/`. */
  readonly resources: Clause<string>;
  readonly conditions: readonly PolicyCondition[];
}

/** `all_but_these` is AWS's NotPrincipal, NotAction and NotResource. */
export interface Clause<Item> {
  readonly sense: "these" | "all_but_these";
  /** At least one. */
  readonly items: readonly Item[];
}

/** Whether a clause covers something, given whether each of its items does. */
export function covers<Item>(clause: Clause<Item>, covered: (item: Item) => boolean): boolean {
  return clause.items.some(covered) === (clause.sense === "these");
}
