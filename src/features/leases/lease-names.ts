// A database user's name says whose it is and when it expires, so that a region without its record
// can still revoke it. It has MySQL's limit of 32 characters, in base 36:
//
//   hf_ SECRET(7) EXPIRY(7) PRINCIPAL(6) PERSON(6) NONCE(3)
//
// The nonce also says whether the login was issued under a grant. In release 0.3.0 it was random.
import {
  federatedPersonOf,
  foldedAddress,
  personId,
  recordIdOf,
  type Principal,
} from "../../core/access/principal.ts";
import type { Entropy } from "../../base/entropy.ts";
import { maxCachedCallers, memoized } from "../../base/lru-cache.ts";
import { leasedName, type LeaseVersion } from "../../contract/leases.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import type { Lease, LeasePerson } from "../../generated/record-types.ts";

export type Holder = Pick<Lease, "principals" | "person" | "credential">;

export function base36(number: number, length: number): string {
  return number.toString(36).padStart(length, "0").slice(-length);
}

/** `digest` is from `digestOf`. */
export function shortDigest(digest: string, length = 6): string {
  return base36(parseInt(digest.slice(0, 12), 16), length);
}

/** The same in every region that holds the secret. */
export function hashOfSecret(arn: string): string {
  return shortDigest(digestOf(arn.slice(arn.lastIndexOf(":"))), 7);
}

/** The name of a session, and the roles between its first and its last, are no part of it. */
export function holderOf(principal: Principal): Holder {
  const { arn, userId = "", session } = principal;
  const own = session?.role ?? { id: recordIdOf(arn), uniqueId: userId };
  const person = federatedPersonOf(principal);
  return {
    principals: [own, ...(session?.begunBy?.slice(-1) ?? [])].map(({ id, uniqueId }) => ({
      id,
      uniqueId,
    })),
    person: person && { issuer: person.issuer, subject: person.subject, name: person.name },
  };
}

export function personKey({ issuer, subject }: LeasePerson): string {
  return personId({ issuer, subject: foldedAddress(subject) });
}

/**
 * Short hashes can collide, so a record's ID also has a long one. Only the long hash covers the
 * credential, because another region must recognize the holder in a user's name.
 */
const holderPart = memoized((key) => {
  const [holder = ""] = key.split("\0");
  const [principal = "", ...person] = holder.split("\n");
  const hashes = [principal, person.join("\n")].map((each) => shortDigest(digestOf(each)));
  return `${hashes.join("")}.${digestOf(key).slice(0, 32)}`;
}, maxCachedCallers);

/** The prefix of the names, and of the records' IDs, that have one expiry. */
export function periodPrefix({ hash, expiresAt }: Omit<LeaseVersion, "counter">): string {
  return `hf_${hash}${base36(expiresAt / 1_000, 7)}`;
}

export function leaseRecordId(
  version: Omit<LeaseVersion, "counter">,
  { principals, person, credential }: Holder,
): string {
  const [own, starter] = principals.map(({ id, uniqueId }) => uniqueId || id);
  const behind = person ? personKey(person) : (starter ?? "");
  const holder = `${own ?? ""}\n${behind}`;
  return periodPrefix(version) + holderPart(credential ? `${holder}\0${credential}` : holder);
}

/** What a user's name and the ID of its record have in common. */
export function stemOf(nameOrId: string): string {
  return nameOrId.slice(0, 29);
}

export function isLeasedName(username: string): boolean {
  return leasedName.exec(username)?.[0] === username;
}

export function expiryIn(username: string): number {
  return parseInt(username.slice(10, 17), 36) * 1_000;
}

/** The nonces from `w00` on are those of logins under a grant. */
const firstGrantedNonce = 32 * 36 ** 2;

export function newNonce(entropy: Entropy, { isGranted }: Pick<Lease, "isGranted">): string {
  const [first, end] = isGranted === true ? [firstGrantedNonce, 36 ** 3] : [0, firstGrantedNonce];
  return base36(first + entropy.below(end - first), 3);
}

export function wasGranted(username: string): boolean {
  return parseInt(username.slice(-3), 36) >= firstGrantedNonce;
}

export function holderHashesIn(username: string): readonly [principal: string, person: string] {
  return [username.slice(17, 23), username.slice(23, 29)];
}

export function holderText({ principals: [own, starter], person }: Holder): string {
  const behind = person ? (person.name ?? personId(person)) : starter?.id;
  return [behind, own?.id ?? "unknown"].filter(Boolean).join(" as ");
}
