// Policies that would decide differently in another region, because they name this one and not
// that.
import { isCovered, patternOf } from "../../access/policy-pattern.ts";
import type { NamedPolicy } from "../../generated/record-types.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { recordTables, type RecordTable } from "../../storage/codecs/record-table.ts";

export interface RegionPair {
  readonly from: string;
  readonly to: string;
}

/** The region of an ARN, of a `kms:ViaService` value, or a whole string such as a condition's. */
const regionMention =
  /arn:[^:"]*:[^:"]*:([^:"]+):|"secretsmanager\.([^."]+)\.amazonaws\.com"|"([a-z0-9*?-]+)"(?!\s*:)/g;

/** A policy with one statement for each region counts as covering both. */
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

/** The identity, trust and key policies that name only `from`, as operators know them. */
export async function* regionalPolicies(
  view: QueryView,
  regions: RegionPair,
): AsyncGenerator<string> {
  const { policy, group, principal, key } = recordTables;
  const regional = (owner: string, policies: readonly NamedPolicy[]): readonly string[] =>
    policies
      .filter(({ document }) => namesOnly(document, regions))
      .map(({ name }) => `${owner} ${name}`);
  for await (const each of recordsOf(view, policy)) yield* regional("policy", [each]);
  for await (const { name, policies } of recordsOf(view, group)) {
    yield* regional(`group/${name} policy`, policies);
  }
  for await (const { kind, name, policies, trustPolicy = "" } of recordsOf(view, principal)) {
    yield* regional(`${kind}/${name} policy`, policies);
    if (namesOnly(trustPolicy, regions)) yield `${kind}/${name} trust policy`;
  }
  for await (const { id, policy: document } of recordsOf(view, key)) {
    if (namesOnly(document, regions)) yield `key/${id} policy`;
  }
}

async function* recordsOf<Content>(
  view: QueryView,
  table: RecordTable<Content>,
): AsyncGenerator<Content> {
  const limit = 100;
  for (let after: string | undefined; ;) {
    const page = await view.records({ table: table.name, prefix: "", after, limit });
    for (const { content } of page) yield table.decode(content);
    if (page.length < limit) return;
    after = page.at(-1)?.id;
  }
}
