// Whose a login is, and whether its holder has left. Only positive knowledge revokes: a restored
// region must not drop the login of a principal that it has never heard of.
import { foldedAddress } from "../access/principal.ts";
import { digestOf } from "../crypto/digest.ts";
import type { Lease, LeasePrincipal } from "../generated/record-types.ts";
import { allOf, contentsOf } from "../services/all-records.ts";
import type { ServiceDeps } from "../services/deps.ts";
import type { Who } from "../services/incidents/who.ts";
import {
  holderHashesIn,
  personKey,
  shortDigest,
  type Holder,
} from "../services/leases/lease-names.ts";
import { recordTables } from "../storage/codecs/record-table.ts";

export function hasLeft(
  { access: { known } }: ServiceDeps,
  { principals, person }: Holder,
): boolean {
  const isGone = ({ id, uniqueId }: LeasePrincipal): boolean => {
    const record = known.principal(id)?.record;
    return uniqueId !== "" && (record?.uniqueId !== uniqueId || record.disabled);
  };
  return principals.some(isGone) || (person !== undefined && known.isPersonDisabled(person));
}

/** A user that the sweep found has only the hash of its person. */
export async function leaverTest(deps: ServiceDeps): Promise<(lease: Lease) => boolean> {
  const all = await allOf(deps.group.view, recordTables.revocation, "person-disabled ");
  const disabled = new Set(
    all.filter(([{ count }]) => count % 2 === 1).map(([{ subject }]) => shortDigest(subject)),
  );
  return (lease) =>
    lease.state === "exposed" ||
    hasLeft(deps, lease) ||
    (lease.sealedLogin === undefined && disabled.has(holderHashesIn(lease.username)[1]));
}

export function isHeldBy(
  { principal, person }: Pick<Who, "principal" | "person">,
  lease: Lease,
): boolean {
  if (person === undefined) return lease.principals.some(({ id }) => id === principal);
  if (lease.person === undefined) {
    return holderHashesIn(lease.username)[1] === shortDigest(digestOf(personKey(person)));
  }
  const isNamed = foldedAddress(lease.person.name ?? "") === foldedAddress(person.name);
  return (
    personKey(lease.person) === personKey(person) ||
    (isNamed && lease.person.issuer === person.issuer)
  );
}

/** Finds the principals behind users' names, including those whose deletion is recorded. */
export async function holderLookup({
  group: { view },
}: ServiceDeps): Promise<(username: string) => readonly LeasePrincipal[]> {
  const byHash = new Map<string, LeasePrincipal>();
  const add = (id: string, uniqueId: string) =>
    byHash.set(shortDigest(digestOf(uniqueId)), { id, uniqueId });
  for await (const [each] of contentsOf(view, recordTables.revocation, "principal-deleted ")) {
    add(each.holder, each.subject);
  }
  for await (const [{ uniqueId }, id] of contentsOf(view, recordTables.principal)) {
    add(id, uniqueId);
  }
  return (username) => holderHashesIn(username).flatMap((hash) => byHash.get(hash) ?? []);
}
