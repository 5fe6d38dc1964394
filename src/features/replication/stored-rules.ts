// A region's protection rules and stand-ins as they are stored, and which secrets a rule matches.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { StoredRule } from "../../generated/record-types.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { standInId } from "../../core/services/authorization/known-principals.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { replicationTables } from "./tables.ts";

const { standIn } = recordTables;
/** The maximum number of rules for each peer region. */
export const maxRules = 100;

export type RuleFilter = Pick<StoredRule, "prefix" | "tags">;

export function rulesFor(view: Pick<StateView, "record">, region: string): readonly StoredRule[] {
  return readRecord(view, replicationTables.protectionRules, region)?.rules ?? [];
}

export function isMatched(
  rules: readonly RuleFilter[],
  { name, tags = [] }: SecretRecord,
): boolean {
  return rules.some(
    (rule) =>
      name.startsWith(rule.prefix) &&
      rule.tags.every(({ key, value }) =>
        tags.some((tag) => tag.key === key && tag.value === value),
      ),
  );
}

export function isSameFilter(one: RuleFilter, other: RuleFilter): boolean {
  const text = ({ prefix, tags }: RuleFilter): string =>
    JSON.stringify([prefix, tags.map(({ key, value }) => [key, value])]);
  return text(one) === text(other);
}

/** Returns whether the rule is new. One with the same filter only gains the `standby` setting. */
export function putRule(records: PlannedRecords, to: string, rule: StoredRule): boolean {
  const { protectionRules: table } = replicationTables;
  const rules = records.get(table, to)?.rules ?? [];
  const known = rules.find((each) => isSameFilter(each, rule));
  if (known === undefined) {
    if (rules.length >= maxRules) throw refuseCall("too_many_rules", { limit: maxRules });
    records.put(table, to, { rules: [...rules, rule] });
  } else if (rule.standby === true && known.standby !== true) {
    records.put(table, to, {
      rules: rules.with(rules.indexOf(known), { ...known, standby: true }),
    });
  }
  return known === undefined;
}

export function writeStandIn(
  records: PlannedRecords,
  region: string,
  added: readonly string[],
): void {
  const known = records.get(standIn, standInId)?.regions ?? [];
  const regions = [...known.filter((each) => each !== region), ...added].sort();
  if (regions.join() !== known.join()) records.put(standIn, standInId, { regions });
}
