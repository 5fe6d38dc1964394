// Whose a login is, and whether its holder has left. Only positive knowledge revokes: a restored
// region must not drop the login of a principal that it has never heard of.
import { foldedAddress, type Principal } from "../access/principal.ts";
import { digestOf } from "../crypto/digest.ts";
import type { Lease, LeasePerson, LeasePrincipal } from "../generated/record-types.ts";
import { allOf, contentsOf } from "../services/all-records.ts";
import { addressOf, isNamedBy } from "../services/authorization/persons.ts";
import type { ServiceDeps } from "../services/deps.ts";
import type { Who } from "../services/incidents/who.ts";
import {
  expiryIn,
  holderHashesIn,
  holderOf,
  leaseRecordId,
  personKey,
  shortDigest,
  stemOf,
  type Holder,
} from "../services/leases/lease-names.ts";
import { asItself, asSession, callersOfPerson } from "../services/prediction/callers.ts";
import { recordsIn, recordTables } from "../storage/codecs/record-table.ts";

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

/** Finds the holders behind users' names, including principals whose deletion is recorded. */
export async function holderLookup({
  group: { view },
}: ServiceDeps): Promise<(username: string) => Holder> {
  const principals = new Map<string, LeasePrincipal>();
  const add = (id: string, uniqueId: string) =>
    principals.set(shortDigest(digestOf(uniqueId)), { id, uniqueId });
  for await (const [each] of contentsOf(view, recordTables.revocation, "principal-deleted ")) {
    add(each.holder, each.subject);
  }
  for await (const [{ uniqueId }, id] of contentsOf(view, recordTables.principal)) {
    add(id, uniqueId);
  }
  const persons = new Map<string, LeasePerson>();
  for await (const [person] of contentsOf(view, recordTables.person)) {
    const { issuer, subject } = person;
    const name = addressOf(recordsIn(view), person);
    persons.set(shortDigest(digestOf(personKey(person))), { issuer, subject, name });
  }
  return (username) => ({
    principals: holderHashesIn(username).flatMap((hash) => principals.get(hash) ?? []),
    person: persons.get(holderHashesIn(username)[1]),
  });
}

/** The holder as it would authenticate now. Empty unless this region knows all of it. */
export function callersBehind(deps: ServiceDeps, lease: Lease): readonly Principal[] {
  const { known } = deps.access;
  const { username, principals, person } = lease;
  const record = known.principal(principals[0]?.id ?? "")?.record;
  const id = leaseRecordId({ hash: username.slice(3, 10), expiresAt: expiryIn(username) }, lease);
  if (record === undefined || stemOf(id) !== stemOf(username)) return [];
  const plain = record.kind === "role" ? asSession(deps, record) : asItself(deps, record);
  if (person === undefined) return [plain];
  const recorded = known.person({ ...person, subject: foldedAddress(person.subject) });
  const provider = known.identityProviderOf(person.issuer);
  if (recorded === undefined || provider === undefined) return [];
  const callers = callersOfPerson(deps, provider, recorded);
  return [
    plain,
    ...callers.filter((each) => holderOf(each).principals[0]?.id === principals[0]?.id),
  ];
}
