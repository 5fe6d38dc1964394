// What grants and approval rules may call a person who signs in: by subject, by name, and by group.
import { providerOfHolder } from "../../services/authorization/grant-holders.ts";
import type { OutsideIdentity } from "../../services/authorization/outside-identity.ts";
import { contentsOf } from "../../services/all-records.ts";
import type { ServiceDeps } from "../../services/deps.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { foldedAddress } from "../../access/principal.ts";

/** The names travel in a cookie, which cannot hold the hundreds of groups that some people have. */
const maxBytes = 1_200;

export interface SignOnNames {
  readonly names: readonly string[];
  /** Whether a grant or a rule has any of them. */
  readonly isKnown: boolean;
}

/** Keeps every name that is in use, and as many others as fit, for grants that are made later. */
export async function signOnNames(
  { access, group, clock }: Pick<ServiceDeps, "access" | "group" | "clock">,
  { provider, claims }: OutsideIdentity,
  { name, groupsClaim = "groups" }: Record<"name" | "groupsClaim", string | undefined>,
): Promise<SignOnNames> {
  const own = [...(claims.get("sub") ?? []).slice(0, 1), ...(name === undefined ? [] : [name])];
  const persons = [...new Set(own.map(foldedAddress))].map((each) => `person/${each}`);
  const groups = [...new Set(claims.get(groupsClaim))].map((each) => `group/${each}`);
  const inRules = new Set<string>();
  for await (const [{ rules }] of contentsOf(group.view, recordTables.approvalRules)) {
    const holders = rules.flatMap((rule) => [
      ...rule.approvers,
      ...rule.requesters,
      ...rule.breakGlass,
    ]);
    for (const each of holders) if (providerOfHolder(each.name)) inRules.add(each.name);
  }
  const isUsed = (each: string): boolean =>
    inRules.has(`${provider.name}:${each}`) ||
    access.known
      .grantsOf(`${provider.name}:${each}`)
      .some(({ grant }) => (grant.expiresAt ?? Infinity) > clock.now());
  const used = groups.filter(isUsed);
  const names = [...persons, ...used];
  let bytes = Buffer.byteLength(JSON.stringify(names));
  for (const each of groups.filter((other) => !used.includes(other))) {
    bytes += Buffer.byteLength(JSON.stringify(each)) + 1;
    if (bytes <= maxBytes) names.push(each);
  }
  return { names, isKnown: used.length > 0 || persons.some(isUsed) };
}
