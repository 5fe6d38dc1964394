// Whose a login is, and whether its holder has left. Only positive knowledge revokes: a restored
// region must not drop the login of a principal that it has never heard of.
import { digestOf } from "../crypto/digest.ts";
import type { Lease, LeasePrincipal } from "../generated/record-types.ts";
import { allOf, contentsOf } from "../services/all-records.ts";
import { isNamedBy } from "../services/authorization/persons.ts";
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
  { holder, person }: Pick<Who, "holder" | "person">,
  lease: Lease,
): boolean {
  if (person === undefined) return lease.principals.some(({ id }) => id === holder);
  if (lease.person !== undefined) return isNamedBy(person, lease.person);
  const [, hash] = holderHashesIn(lease.username);
  const { issuer, names } = person;
  return [...names].some(
    (subject) => shortDigest(digestOf(personKey({ issuer, subject }))) === hash,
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
