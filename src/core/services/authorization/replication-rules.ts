// The replication rules that a region knows: its own, and its copies of other regions' rules for
// it.
import type { StoredRule } from "../../../generated/record-types.ts";
import type { StateView } from "../../machine/state-view.ts";
import type { ContextTag } from "../../access/access-attributes.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import type { EpochMs } from "../../../base/ids.ts";
import {
  isLinkedByRule,
  type Placement,
  owedCopy,
  firstPlacement,
  grown,
  isReplica,
} from "../../secrets/placement.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { isEmptied } from "../../secrets/commands/delete-secret.ts";
import { regionOf } from "../../../base/arn.ts";
import type { SecretRecord } from "../../secrets/secret.ts";

type View = Pick<StateView, "record">;
export type RuleFilter = Pick<StoredRule, "prefix" | "tags">;
export interface Matchable {
  readonly name: string;
  readonly tags?: readonly ContextTag[] | undefined;
}

/** This region's rules for replicas in `region`. */
export function rulesFor(view: View, region: string): readonly StoredRule[] {
  return readRecord(view, recordTables.replicationRules, region)?.rules ?? [];
}

/** The rules of `region` for replicas in this one. */
export function rulesFrom(view: View, region: string): readonly StoredRule[] {
  return readRecord(view, recordTables.rulesCopy, region)?.rules ?? [];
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

type Placed = Pick<SecretRecord, "arn" | "placement" | "deletion">;

export interface RuleTarget {
  readonly region: string;
  readonly keyring: Keyring;
  readonly now: EpochMs;
}

/**
 * Returns the placement with a rule's replica added in `region`. Undefined if there already is a
 * replica, or an explicit one is still being removed, since that one may use another key.
 */
export function withRuleReplica(
  secret: Placed,
  { region, keyring, now }: RuleTarget,
): Placement | undefined {
  // A secret that is scheduled for deletion can still be restored, so it is protected too.
  if (isReplica(secret) || isEmptied(secret)) return undefined;
  const { arn } = secret;
  const placement = secret.placement ?? {
    ...firstPlacement(arn),
    family: keyring.familyOf(arn, 1),
  };
  const known = placement.copies.find((copy) => copy.region === region);
  if (known !== undefined && !(known.task === "remove" && isLinkedByRule(secret, region))) {
    return undefined;
  }
  const copies = [
    ...placement.copies.filter((copy) => copy !== known),
    owedCopy({ region, kmsKeyId: undefined }, "copy", now),
  ];
  return grown(linkedByRule(secret, placement, region), now, copies);
}

function linkedByRule(secret: Placed, placement: Placement, region: string): Placement {
  if (isLinkedByRule(secret, region)) return placement;
  const here = regionOf(secret.arn);
  const { origin = here, regions = [] } = placement.byRule ?? {};
  // The origin cannot hold a rule's replica, so if it is the target, this region becomes origin.
  const byRule = { origin: origin === region ? here : origin, regions: [...regions, region] };
  return { ...placement, byRule };
}
