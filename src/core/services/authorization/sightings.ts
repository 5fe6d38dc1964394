// Sign-ins that this node has not yet had recorded. A token is presented with every request, so it
// is buffered here and reported to the leader, at most once a day unless it says something new.
import { foldedAddress, personId } from "../../access/principal.ts";
import type { Clock } from "../../../base/clock.ts";
import type { Person, PersonSignIn } from "../../../generated/record-types.ts";
import { dayMs } from "../../secrets/limits.ts";
import type { KnownPrincipals } from "./known-principals.ts";
import { addressEntry, type PersonNames } from "./persons.ts";

export interface SightingBatch {
  /** Each is a `Person` as JSON. */
  readonly people: readonly string[];
}

/** Beyond this limit the oldest are dropped, because a request must never block. */
const maxBuffered = 2_000;
const maxInBatch = 20;

/** What one sign-in says about the person. */
export function sightingOf(
  { issuer, subject, name, claimed = [] }: PersonNames,
  way: "signOn" | "tokenUse",
  signIn: PersonSignIn,
): Person {
  const usedAt = signIn.at;
  const verified = name === undefined ? [] : [foldedAddress(name)];
  const addresses = [
    ...verified.map((address) => ({ address, usedAt, isVerified: true, ownedSince: usedAt })),
    ...claimed.map((address) => ({ address, usedAt, isVerified: false })),
  ];
  return { issuer, subject: foldedAddress(subject), addresses, [way]: signIn };
}

type Known = Pick<KnownPrincipals, "person" | "unrecordedOwners">;

export class Sightings {
  readonly #clock: Pick<Clock, "now">;
  readonly #known: Known;
  /** Oldest first. */
  readonly #buffered = new Map<string, string>();

  constructor(clock: Pick<Clock, "now">, known: Known) {
    this.#clock = clock;
    this.#known = known;
  }

  note(sighting: Person): void {
    this.#drop(keyOf(sighting));
    this.#buffered.set(keyOf(sighting), JSON.stringify(sighting));
    for (const id of ownedIn(sighting)) this.#known.unrecordedOwners.set(id, sighting.subject);
    const [oldest] = this.#buffered.keys();
    if (this.#buffered.size > maxBuffered && oldest !== undefined) this.#drop(oldest);
  }

  #drop(key: string): void {
    const json = this.#buffered.get(key);
    if (json === undefined) return;
    for (const id of ownedIn(JSON.parse(json) as Person)) this.#known.unrecordedOwners.delete(id);
    this.#buffered.delete(key);
  }

  noteToken(person: PersonNames | undefined, principal: string): void {
    if (person === undefined || !isOfPerson(person)) return;
    if (this.#buffered.has(keyOf(person))) return;
    const at = this.#clock.now();
    const sighting = sightingOf(person, "tokenUse", { at, principal, groups: [] });
    const record = this.#known.person(person);
    const isRecorded =
      record !== undefined &&
      (record.tokenUse?.at ?? 0) > at - dayMs &&
      sighting.addresses.every(
        ({ address, isVerified }) => addressEntry(record, address)?.isVerified === isVerified,
      );
    if (!isRecorded) this.note(sighting);
  }

  /** They stay buffered until `settle`. */
  batch(): SightingBatch | undefined {
    const people = [...this.#buffered.values()].slice(0, maxInBatch);
    return people.length === 0 ? undefined : { people };
  }

  settle({ people }: SightingBatch): void {
    for (const [key, json] of this.#buffered) if (people.includes(json)) this.#drop(key);
  }
}

function keyOf(person: PersonNames & Partial<Pick<Person, "signOn">>): string {
  const id = personId({ issuer: person.issuer, subject: foldedAddress(person.subject) });
  return `${person.signOn === undefined ? "token" : "sign-on"} ${id}`;
}

/** A token without an address is a workload's, and is not recorded. */
function isOfPerson({ subject, name, claimed }: PersonNames): boolean {
  return subject !== "" && (name ?? claimed) !== undefined;
}

function ownedIn({ issuer, addresses }: Person): readonly string[] {
  return addresses
    .filter(({ isVerified }) => isVerified)
    .map(({ address }) => personId({ issuer, subject: address }));
}
