// What grants and approval rules may call a person who signs in: by subject, by name, and by group.
import { foldedAddress } from "../../core/access/principal.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { providerOfHolder } from "../../core/services/authorization/grant-holders.ts";
import type { OutsideIdentity } from "../../core/services/authorization/outside-identity.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

/** A cookie cannot hold the hundreds of groups that some people have. Their record can. */
const maxBytes = { cookie: 1_200, record: 10_000 };
const maxGroupsInUse = 1_000;

export interface SignOnNames {
  /** Such as `person/dana@example.com`. */
  readonly persons: readonly string[];
  /** Such as `group/developers`: every one that is in use, and as many others as fit a cookie. */
  readonly inCookie: readonly string[];
  /** Likewise for the person's record, and without `group/`. */
  readonly inRecord: readonly string[];
  readonly fitsCookie: boolean;
  /** Whether a grant or a rule names the holder, such as `group/developers`. */
  readonly isUsed: (name: string) => boolean;
}

/** Groups that nothing names yet are kept too, for grants that are made later. */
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
  const bound = new Set(
    provider.identities.flatMap((each) => each.claims.map(({ value }) => `group/${value}`)),
  );
  const used = new Set(
    groups.filter((each) => isUsed(each) || bound.has(each)).slice(0, maxGroupsInUse),
  );
  const bytesOf = (names: unknown): number => Buffer.byteLength(JSON.stringify(names));
  const within = (limit: number): readonly string[] => {
    let bytes = bytesOf([...persons, ...used]);
    const others = groups.filter(
      (each) => !used.has(each) && (bytes += bytesOf(each) + 1) <= limit,
    );
    return [...used, ...others];
  };
  return {
    persons,
    inCookie: within(maxBytes.cookie),
    inRecord: within(maxBytes.record).map((each) => each.slice("group/".length)),
    fitsCookie: bytesOf([...persons, ...groups]) <= maxBytes.cookie,
    isUsed,
  };
}
