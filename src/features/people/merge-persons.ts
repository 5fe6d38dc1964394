// Writes the records of people. A person may sign in to any region, also one that is cut off, so no
// region overwrites a record: it merges. The result does not depend on the order of the merges.
import { hasSameBytes } from "../../base/bytes.ts";
import type { Person, PersonAddress, PersonSignIn } from "../../generated/record-types.ts";
import {
  nameRecordId,
  namesakes,
  ownerAmong,
  personRecordId,
} from "../../core/services/authorization/persons.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

const { person: persons, personName, personUnsent } = recordTables;

/** The addresses that a person owned first are kept too, so that none passes to another unasked. */
const maxAddresses = { latest: 10, owned: 50 };
/** How many persons one name finds, besides its owner. */
export const maxNamesakes = 20;

export function isSameRecord(one: Person, other: Person): boolean {
  return hasSameBytes(persons.encode(one), persons.encode(other));
}

function merged(one: Person, other: Person): Person {
  const byAddress = new Map<string, PersonAddress>();
  for (const each of [...one.addresses, ...other.addresses]) {
    byAddress.set(each.address, mergedAddress(byAddress.get(each.address) ?? each, each));
  }
  const addresses = [...byAddress.values()].sort(byLatestUse);
  const since = ({ ownedSince, assignedAt }: PersonAddress) => ownedSince ?? assignedAt ?? Infinity;
  const owned = addresses
    .filter((each) => since(each) < Infinity)
    .sort((first, second) => since(first) - since(second))
    .slice(0, maxAddresses.owned);
  return {
    ...one,
    addresses: addresses.filter((each, at) => at < maxAddresses.latest || owned.includes(each)),
    signOn: later(one.signOn, other.signOn),
    tokenUse: later(one.tokenUse, other.tokenUse),
  };
}

function byLatestUse(one: PersonAddress, other: PersonAddress): number {
  return (
    other.usedAt - one.usedAt ||
    Number(other.isVerified) - Number(one.isVerified) ||
    (one.address < other.address ? -1 : 1)
  );
}

function mergedAddress(one: PersonAddress, other: PersonAddress): PersonAddress {
  const times = (field: "ownedSince" | "assignedAt"): number[] =>
    [one, other].flatMap((each) => each[field] ?? []).sort((a, b) => a - b);
  const latest = byLatestUse(one, other) <= 0 ? one : other;
  return { ...latest, ownedSince: times("ownedSince")[0], assignedAt: times("assignedAt").at(-1) };
}

function later(one?: PersonSignIn, other?: PersonSignIn): PersonSignIn | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  const text = ({ principal, name, groups, isRejected }: PersonSignIn) =>
    [principal, name, groups, isRejected].join();
  const isLater = one.at === other.at ? text(one) > text(other) : one.at > other.at;
  return isLater ? one : other;
}

/** Returns the record as it is afterwards. */
export function mergePerson(records: PlannedRecords, news: Person): Person {
  const id = personRecordId(news);
  const before = records.get(persons, id);
  const after = merged(before ?? news, news);
  if (before !== undefined && isSameRecord(before, after)) return before;
  records.put(persons, id, after);
  for (const name of [after.subject, ...after.addresses.map(({ address }) => address)]) {
    addName(records, after, name);
  }
  return after;
}

function addName(records: PlannedRecords, person: Person, name: string): void {
  const id = nameRecordId(person.issuer, name);
  const { subjects = [] } = records.get(personName, id) ?? {};
  if (subjects.includes(person.subject)) return;
  const isOwner = (): boolean =>
    ownerAmong([person, ...namesakes(records, person.issuer, name)], name) === person;
  if (subjects.length >= maxNamesakes && !isOwner()) return;
  records.put(personName, id, { subjects: [...subjects, person.subject] });
}

/** For what this region has learned itself. A follower then sends it to the source. */
export function recordPerson(records: PlannedRecords, news: Person, region: string): void {
  const id = personRecordId(news);
  mergePerson(records, news);
  if (records.isWritten(persons, id) && !decidesHere(records, region)) {
    records.put(personUnsent, id, {});
  }
}
