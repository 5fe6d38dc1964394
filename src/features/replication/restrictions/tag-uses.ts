// Whether a change of a secret's tag gives or takes access depends on the policies that use it.
import { compilePolicy, type CompiledCondition } from "../../../core/access/compiled-policy.ts";
import { matchingBudget } from "../../../core/access/decide.ts";
import { isNegated } from "../../../core/access/policy-condition.ts";
import type { PolicyKind } from "../../../core/access/policy-parse.ts";
import { templateOf } from "../../../core/access/policy-pattern.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import { contentsOf } from "../../../core/services/all-records.ts";
import type { Holder } from "../../../core/services/regions/access-comparison.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";

type Value = string | undefined;

/** The requests that a part of a statement matches. Which `some` they are depends on the value. */
const [none, some, all] = [0, 1, 2];

export interface TagUse {
  /** In lower case. */
  readonly tagKey: string;
  readonly isOfAllow: boolean;
  readonly matches: (value: Value) => number;
}

type Use = Omit<TagUse, "isOfAllow">;

function tagKeyOf(contextKey: string): string | undefined {
  return /^(?:aws|secretsmanager):resourcetag\/(.+)$/s.exec(contextKey.toLowerCase())?.[1];
}

export function tagUsesIn(policy: string | undefined, kind: PolicyKind): TagUse[] {
  // JSON may spell the key with escapes.
  const mayUse = policy !== undefined && /ResourceTag|\\u/i.test(policy);
  const compiled = mayUse ? compilePolicy(policy, kind) : undefined;
  if (compiled?.ok !== true) return [];
  return compiled.policy.statements.flatMap(({ statement: { effect, resources }, conditions }) =>
    [
      ...usesAsVariable(resources.items, resources.sense === "these" ? none : all),
      ...conditions.flatMap(usesIn),
    ].map((use) => ({ ...use, isOfAllow: effect === "allow" })),
  );
}

function usesIn({ condition, holds }: CompiledCondition): readonly Use[] {
  const { key, values } = condition;
  const variables = usesAsVariable(values, isNegated(condition) ? all : none);
  const tagKey = tagKeyOf(key);
  if (tagKey === undefined) return variables;
  const matches = (value: Value): number => {
    if (value !== undefined && values.some((each) => each.includes("${"))) return some;
    const context = () => (value === undefined ? undefined : [value]);
    return holds({ context, allowance: { left: matchingBudget } }) ? all : none;
  };
  return [...variables, { tagKey, matches }];
}

function usesAsVariable(texts: readonly string[], whenMissing: number): readonly Use[] {
  return texts
    .flatMap((text) => templateOf(text, "2012-10-17"))
    .flatMap((part) => {
      const tagKey = "key" in part ? tagKeyOf(part.key) : undefined;
      if (!("key" in part) || tagKey === undefined) return [];
      const matches = (value: Value): number =>
        (value ?? part.otherwise) === undefined ? whenMissing : some;
      return { tagKey, matches };
    });
}

/** Reads every identity policy of the region. */
export async function identityTagUses(view: QueryView): Promise<readonly TagUse[]> {
  const documents = new Set<string>();
  for await (const [{ document, useCount }] of contentsOf(view, recordTables.policy)) {
    if (useCount > 0) documents.add(document);
  }
  for (const table of [recordTables.principal, recordTables.group]) {
    for await (const [{ policies }] of contentsOf<Holder>(view, table)) {
      for (const { document } of policies) documents.add(document);
    }
  }
  return [...documents].flatMap((document) => tagUsesIn(document, "identity"));
}

/** What going from one value of a tag to another may do to access. */
export function effectOf(
  uses: readonly TagUse[],
  key: string,
  [before, after]: readonly [Value, Value],
): Readonly<Record<"takes" | "gives", boolean>> {
  const gains = uses
    .filter(({ tagKey }) => tagKey === key.toLowerCase() && before !== after)
    .flatMap(({ matches, isOfAllow }) => {
      const [was, is] = [matches(before), matches(after)];
      return was === some && is === some ? [-1, 1] : isOfAllow ? is - was : was - is;
    });
  return { takes: gains.some((gain) => gain < 0), gives: gains.some((gain) => gain > 0) };
}
