// A region's replication rules and stand-ins as they are stored.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { StoredRule } from "../../generated/record-types.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { standInId } from "../../core/services/authorization/known-principals.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import {
  matchesAll,
  rulesFor,
  standbyRules,
  type RuleFilter,
} from "../../core/services/authorization/replication-rules.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { identityHome } from "./identity-source.ts";

const { standIn } = recordTables;
/** The maximum number of rules for each peer region. */
export const maxRules = 100;

/** If `region` is a standby for every secret of this one: the other such regions. */
export function otherStandbys(view: StateView, region: string): readonly string[] {
  const standbys = (identityHome(view)?.regions ?? []).filter((each) =>
    standbyRules(rulesFor(view, each)).some(matchesAll),
  );
  return standbys.includes(region) ? standbys.filter((each) => each !== region).sort() : [];
}

export function isSameFilter(one: RuleFilter, other: RuleFilter): boolean {
  const text = ({ prefix, tags }: RuleFilter): string =>
    JSON.stringify([prefix, tags.map(({ key, value }) => [key, value])]);
  return text(one) === text(other);
}

/** Returns whether the rule is new. One with the same filter only gains the `standby` setting. */
export function putRule(records: PlannedRecords, to: string, rule: StoredRule): boolean {
  const { replicationRules: table } = recordTables;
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
