// Whose a login is, and whether its holder has left. Only positive knowledge revokes: a restored
// region must not drop the login of a principal that it has never heard of.
import { isInForce } from "../../core/services/access/revocations.ts";
import { foldedAddress, type Principal } from "../../core/access/principal.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import type { Lease, LeasePerson, LeasePrincipal } from "../../generated/record-types.ts";
import { signOnClients } from "../../core/services/access/sign-on-clients.ts";
import { allOf, contentsOf } from "../../core/services/all-records.ts";
import { addressOf, isNamedBy } from "../../core/services/authorization/persons.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { Who } from "../../core/services/prediction/who.ts";
import { holderHashesIn, holderOf, personKey, shortDigest, type Holder } from "./lease-names.ts";
import { asItself, asSession, callersOfPerson } from "../../core/services/prediction/callers.ts";
import { recordsIn } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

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
    all.filter(([{ count }]) => isInForce(count)).map(([{ subject }]) => shortDigest(subject)),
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
  return (username) => {
    const [own, behind] = holderHashesIn(username);
    const found = [own, behind].flatMap((hash) => principals.get(hash) ?? []);
    return { principals: found, person: persons.get(behind) };
  };
}

export interface Callers {
  /** The holder as it would authenticate now. Empty if this region does not know it. */
  readonly principals: readonly Principal[];
  /** Someone without a record here has signed on as this role, and may have grants of their own. */
  readonly isPartial: boolean;
}

export function callersBehind(deps: ServiceDeps, { username, principals, person }: Lease): Callers {
  const { known } = deps.access;
  const id = principals[0]?.id ?? "";
  const record = known.principal(id)?.record;
  // If the role is unknown, the first principal is the one that began the session.
  if (
    record === undefined ||
    shortDigest(digestOf(record.uniqueId)) !== holderHashesIn(username)[0]
  ) {
    return { principals: [], isPartial: true };
  }
  const plain = record.kind === "role" ? asSession(deps, record) : asItself(deps, record);
  const own = signedInAs(deps, person).filter((each) => holderOf(each).principals[0]?.id === id);
  const isSignOnRole = signOnClients(known.records).some(({ provider }) =>
    known.identityProvider(provider)?.identities.some(({ principal }) => principal === id),
  );
  const isPartial = own.length === 0 && record.kind === "role" && isSignOnRole;
  return { principals: [plain, ...own], isPartial };
}

function signedInAs(deps: ServiceDeps, person: LeasePerson | undefined): readonly Principal[] {
  if (person === undefined) return [];
  const { known } = deps.access;
  const recorded = known.person({ ...person, subject: foldedAddress(person.subject) });
  const provider = known.identityProviderAt(person.issuer);
  return recorded && provider ? callersOfPerson(deps, provider, recorded) : [];
}
