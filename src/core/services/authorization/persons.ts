// Finds the person whom a name means. A person is an issuer and a subject. An address is only a
// name for one: it belongs to the first person for whom the provider verified it, until an
// administrator reassigns it.
import { foldedAddress, personId, type FederatedPerson } from "../../access/principal.ts";
import { withoutScheme } from "../../access/web-identity.ts";
import { digestOf } from "../../crypto/digest.ts";
import type { IdentityProvider, Person, PersonAddress } from "../../../generated/record-types.ts";
import type { RecordReader } from "../../storage/codecs/record-table.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

export type PersonIdentity = Pick<Person, "issuer" | "subject">;

export type PersonNames = Pick<FederatedPerson, "issuer" | "subject" | "name" | "claimed">;

export const personForm = /^([^:/]+):person\/(.+)$/s;

/** The issuer as it appears in a person's ID. A CA's name has one line per attribute. */
export function issuerOf({ issuer }: IdentityProvider): string {
  return withoutScheme(issuer).replaceAll("\n", ",");
}

/** A subject that is an address may come in any case, as people type it at the provider. */
export function personRecordId({ issuer, subject }: PersonIdentity): string {
  return digestOf(personId({ issuer, subject: foldedAddress(subject) })).slice(0, 32);
}

export function nameRecordId(issuer: string, name: string): string {
  return personRecordId({ issuer, subject: lowerCase(name) });
}

/** Only ASCII is folded, or a Kelvin sign would be a k. */
function lowerCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
}

export function personRecord(records: RecordReader, person: PersonIdentity): Person | undefined {
  return records.get(recordTables.person, personRecordId(person));
}

/** Everyone who has had the name as their subject or as an address, in any case. */
export function namesakes(records: RecordReader, issuer: string, name: string): readonly Person[] {
  const { subjects = [] } = records.get(recordTables.personName, nameRecordId(issuer, name)) ?? {};
  return subjects.flatMap((subject) => personRecord(records, { issuer, subject }) ?? []);
}

export function addressEntry({ addresses }: Person, name: string): PersonAddress | undefined {
  return addresses.find(({ address }) => lowerCase(address) === lowerCase(name));
}

/** The person whom the address names, if anyone has a claim to it. */
export function ownerAmong(persons: readonly Person[], address: string): Person | undefined {
  // A name from another claim than `email` must not take over the grants of a subject.
  const bySubject = persons.find(({ subject }) => subject === foldedAddress(address));
  if (bySubject !== undefined && !address.includes("@")) return bySubject;
  const claims = persons.flatMap((person) => {
    const { assignedAt = 0, ownedSince = Number.MAX_SAFE_INTEGER } =
      addressEntry(person, address) ?? {};
    const hasClaim = assignedAt > 0 || ownedSince < Number.MAX_SAFE_INTEGER;
    return hasClaim ? [{ person, assignedAt, ownedSince }] : [];
  });
  const [first] = claims.sort(
    (one, other) =>
      other.assignedAt - one.assignedAt ||
      one.ownedSince - other.ownedSince ||
      (one.person.subject < other.person.subject ? -1 : 1),
  );
  return first?.person ?? bySubject;
}

/** `owner` is the subject of a name's owner, if it has one. */
export function isAnother(owner: string | undefined, subject: string): boolean {
  return owner !== undefined && owner !== foldedAddress(subject);
}

export function ownerOf(records: RecordReader, issuer: string, name: string): Person | undefined {
  return ownerAmong(namesakes(records, issuer, name), name);
}

function ownedAddresses(records: RecordReader, person: Person): readonly PersonAddress[] {
  return person.addresses.filter(
    ({ address }) => ownerOf(records, person.issuer, address)?.subject === person.subject,
  );
}

/** The addresses that give the person rights: also former ones, which stay theirs. */
export function provenAddresses(
  records: RecordReader,
  identity: PersonIdentity,
): readonly string[] {
  const person = personRecord(records, identity);
  const owned = person === undefined ? [] : ownedAddresses(records, person);
  return owned.filter((each) => each.isVerified).map(({ address }) => address);
}

/** Whether the name is an address that one person has given up and another has taken since. */
export function isReused({ grantee, persons, name }: NamedPerson): boolean {
  if (grantee === undefined || persons.length === 1) return false;
  const entry = addressEntry(grantee, name);
  return entry !== undefined && !isCurrent(grantee, entry);
}

/** The verified address that the person has now, and owns. */
export function addressOf(records: RecordReader, person: Person): string | undefined {
  return ownedAddresses(records, person).find((each) => each.isVerified && isCurrent(person, each))
    ?.address;
}

function isCurrent({ addresses: [latest] }: Person, { usedAt }: PersonAddress): boolean {
  return usedAt === latest?.usedAt;
}

/** What a name such as `company:person/dana@example.com` means. */
export interface NamedPerson {
  readonly provider: IdentityProvider;
  readonly issuer: string;
  /** As it was given, without the provider. */
  readonly name: string;
  /** The person to whom the name gives rights. */
  readonly grantee: Person | undefined;
  /** Those from whom it takes rights: the grantee first, then those who only claim the address. */
  readonly persons: readonly Person[];
  /** Every name under which one of them may hold a right or be blocked, and the name itself. */
  readonly names: ReadonlySet<string>;
}

/** Undefined unless the text names a person of a provider that exists. */
export function personNamed(records: RecordReader, text: string): NamedPerson | undefined {
  const [, providerName, name = ""] = personForm.exec(text) ?? [];
  const provider = providerName && records.get(recordTables.identityProvider, providerName);
  if (!provider) return undefined;
  const issuer = issuerOf(provider);
  const all = namesakes(records, issuer, name);
  const owner = ownerAmong(all, name);
  const bySubject = withSubject(records, all, { issuer, subject: name });
  const claimants = all.filter((each) => isClaimant(each, name, owner));
  const isVerified = owner !== undefined && addressEntry(owner, name)?.isVerified === true;
  const [only, ambiguous] = bySubject;
  const grantee = isVerified ? owner : ambiguous ? undefined : only;
  const found = [grantee, owner, ...bySubject, ...claimants].flatMap((each) => each ?? []);
  const persons = [...new Map(found.map((each) => [each.subject, each])).values()];
  const own = persons.flatMap((each) => [
    each.subject,
    ...ownedAddresses(records, each).map(({ address }) => address),
  ]);
  const names = new Set([name, ...own].map(foldedAddress));
  return { provider, issuer, name, grantee, persons, names };
}

/** Subjects may differ only in case, so an exact match hides the others. */
function withSubject(
  records: RecordReader,
  all: readonly Person[],
  wanted: PersonIdentity,
): readonly Person[] {
  const exact = personRecord(records, wanted);
  return exact
    ? [exact]
    : all.filter((each) => lowerCase(each.subject) === lowerCase(wanted.subject));
}

/** An address that has an owner finds another person only if they still sign in with it. */
function isClaimant(person: Person, name: string, owner: Person | undefined): boolean {
  const entry = addressEntry(person, name);
  if (entry === undefined || owner === undefined) return entry !== undefined;
  return isCurrent(person, entry) && entry.usedAt > (addressEntry(owner, name)?.assignedAt ?? 0);
}

/** Every name that an authenticated person has, verified or not. */
export function namesOf(person: PersonNames): readonly string[] {
  const { subject, name = subject, claimed = [] } = person;
  return name === subject ? [subject, ...claimed] : [subject, name, ...claimed];
}

/** Whether taking rights from `named` takes them from this caller or holder. */
export function isNamedBy(
  named: Pick<NamedPerson, "issuer" | "names">,
  person: PersonNames | undefined,
): boolean {
  return (
    person?.issuer === named.issuer &&
    namesOf(person).some((each) => named.names.has(foldedAddress(each)))
  );
}

/** Such as `company:person/dana@example.com`. */
export function personHolder({ name }: Pick<IdentityProvider, "name">, person: string): string {
  return `${name}:person/${foldedAddress(person)}`;
}

/** How the person is shown, and named in commands: by address if that names them. */
export function shownPerson(
  records: RecordReader,
  provider: IdentityProvider,
  person: Person,
): string {
  return personHolder(provider, addressOf(records, person) ?? person.subject);
}
