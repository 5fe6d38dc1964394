// The protection rules that a region knows: its own, and its copies of other regions' rules for it.
import type { StoredRule } from "../../../generated/record-types.ts";
import type { StateView } from "../../machine/state-view.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

type View = Pick<StateView, "record">;
export type RuleFilter = Pick<StoredRule, "prefix" | "tags">;
export type Matchable = Pick<SecretRecord, "name" | "tags">;

/** This region's rules for replicas in `region`. */
export function rulesFor(view: View, region: string): readonly StoredRule[] {
  return readRecord(view, recordTables.protectionRules, region)?.rules ?? [];
}

/** The rules of `region` for replicas in this one. */
export function rulesFrom(view: View, region: string): readonly StoredRule[] {
  return readRecord(view, recordTables.protectionCopy, region)?.rules ?? [];
}

export function standbyRules(rules: readonly StoredRule[]): readonly StoredRule[] {
  return rules.filter(({ standby }) => standby === true);
}

/** The standby rules between this region and `region`, in either direction. */
export function standbyRulesWith(view: View, region: string): readonly StoredRule[] {
  return standbyRules([...rulesFor(view, region), ...rulesFrom(view, region)]);
}

export function matchesAll({ prefix, tags }: RuleFilter): boolean {
  return prefix === "" && tags.length === 0;
}

export function isMatched(rules: readonly RuleFilter[], { name, tags = [] }: Matchable): boolean {
  return rules.some(
    (rule) =>
      name.startsWith(rule.prefix) &&
      rule.tags.every(({ key, value }) =>
        tags.some((tag) => tag.key === key && tag.value === value),
      ),
  );
}
