// Finds policies that would decide differently after a failover, because they name this region but
// not the target.
import { isCovered, patternOf } from "../../../core/access/policy-pattern.ts";
import type { RegionPair } from "../../../contract/health/readiness-checks.ts";
import type { NamedPolicy } from "../../../generated/record-types.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";

import { contentsOf } from "../../../core/services/all-records.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";

/** Captures the region in an ARN or `kms:ViaService` value, or any string that could be one. */
const regionMention =
  /arn:[^:"]*:[^:"]*:([^:"]+):|"secretsmanager\.([^."]+)\.amazonaws\.com"|"([a-z0-9*?-]+)"(?!\s*:)/g;

/** Whether the policy names `from` but not `to`. A statement for each counts as naming both. */
export function namesOnly(policy: string, { from, to }: RegionPair): boolean {
  const patterns = [...policy.matchAll(regionMention)]
    .map(([, inArn, inService, alone]) => inArn ?? inService ?? alone ?? "")
    .map((text) => patternOf([{ text, wildcards: "live" }]));
  const covered = patterns.map((pattern) => {
    const covers = (region: string): boolean => isCovered(region, pattern, { left: 10_000 });
    return { isFrom: covers(from), isTo: covers(to) };
  });
  return (
    covered.some(({ isFrom, isTo }) => isFrom && !isTo) &&
    !covered.some(({ isFrom, isTo }) => isTo && !isFrom)
  );
}

/** Yields a display name for each identity, trust or key policy that names only `from`. */
export async function* regionalPolicies(
  view: QueryView,
  regions: RegionPair,
): AsyncGenerator<string> {
  const { policy, group, principal, key } = recordTables;
  const regional = (owner: string, policies: readonly NamedPolicy[]): readonly string[] =>
    policies
      .filter(({ document }) => namesOnly(document, regions))
      .map(({ name }) => `${owner} ${name}`);
  for await (const [each] of contentsOf(view, policy)) yield* regional("policy", [each]);
  for await (const [{ name, policies }] of contentsOf(view, group)) {
    yield* regional(`group/${name} policy`, policies);
  }
  for await (const [{ kind, name, policies, trustPolicy = "" }] of contentsOf(view, principal)) {
    yield* regional(`${kind}/${name} policy`, policies);
    if (namesOnly(trustPolicy, regions)) yield `${kind}/${name} trust policy`;
  }
  for await (const [{ id, policy: document }] of contentsOf(view, key)) {
    if (namesOnly(document, regions)) yield `key/${id} policy`;
  }
}
