// What travels from one region to another, sealed to the other one alone. Direction, place in the
// order and what came before are in the context, so a copy opens nowhere else and never again.
//
//   key       = HKDF-SHA-256(X25519(fresh, receiver) ‖ X25519(sender, receiver),
//                            fresh public key ‖ receiver's public key, context, 32)
//   signature = Ed25519(sender, SHA-512(context ‖ fresh public key ‖ box))
import { createHash, hkdfSync } from "node:crypto";
import { concat } from "../base/bytes.ts";
import type { Entropy } from "../base/entropy.ts";
import { contextOf, purposes } from "./purpose.ts";
import { OpenError } from "./open-error.ts";
import { isSignedBy, agreeOnce, type LinkKeys, type LinkPublicKeys } from "./curve-keys.ts";
import { open, seal } from "./sealed-blob.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";

/** Where a parcel belongs: each part is known to both sides before it is opened. */
export interface ParcelPlace {
  readonly from: ParcelEnd;
  readonly to: ParcelEnd;
  /** Counts the parcels of this direction, from 1. */
  readonly sequence: number;
  /** `parcelDigest` of the one before; empty for the first. */
  readonly previous: Uint8Array;
}

export interface ParcelEnd {
  readonly clusterId: string;
  readonly region: string;
}

export interface SealedParcel {
  readonly freshKey: Uint8Array;
  readonly box: Uint8Array;
  readonly signature: Uint8Array;
}

const keyRef = "region-parcel#1";

/** The content stays the caller's, who wipes it. */
export function sealParcel(
  place: ParcelPlace,
  { own, receiver }: { readonly own: LinkKeys; readonly receiver: LinkPublicKeys },
  content: Uint8Array,
  entropy: Entropy,
): SealedParcel {
  const context = contextFor(place);
  const fresh = agreeOnce(Uint8Array.from(entropy.bytes(keyBytes)), receiver.agreement);
  const shared = [fresh.shared, own.agree(receiver.agreement)];
  using key = parcelKey(shared, concat([fresh.publicKey, receiver.agreement]), context);
  const box = seal({ key, keyRef, context, plaintext: content }, entropy);
  const signature = own.sign(signedDigest(context, fresh.publicKey, box));
  return { freshKey: fresh.publicKey, box, signature };
}

/** Fresh bytes, which the caller wipes. Throws `OpenError`, whatever the parcel is. */
export function openParcel(
  place: ParcelPlace,
  { own, sender }: { readonly own: LinkKeys; readonly sender: LinkPublicKeys },
  { freshKey, box, signature }: SealedParcel,
): Uint8Array {
  const context = contextFor(place);
  if (!isSignedBy(sender.signing, signedDigest(context, freshKey, box), signature)) {
    throw new OpenError("not_authentic");
  }
  const shared = [own.agree(freshKey), own.agree(sender.agreement)];
  using key = parcelKey(shared, concat([freshKey, own.publicKeys.agreement]), context);
  return open(key, context, box);
}

/** What the next parcel names as the one before it. */
export function parcelDigest(place: ParcelPlace, { freshKey, box }: SealedParcel): Uint8Array {
  return signedDigest(contextFor(place), freshKey, box).subarray(0, keyBytes);
}

function contextFor({ from, to, sequence, previous }: ParcelPlace): Uint8Array {
  const ends = [from.clusterId, from.region, to.clusterId, to.region];
  const before = Buffer.from(previous).toString("hex");
  return contextOf(purposes.regionParcel, [...ends, String(sequence), before]);
}

function signedDigest(context: Uint8Array, freshKey: Uint8Array, box: Uint8Array): Uint8Array {
  const digest = createHash("sha512").update(context).update(freshKey).update(box).digest();
  return Uint8Array.from(digest);
}

function parcelKey(
  shared: readonly Uint8Array[],
  salt: Uint8Array,
  context: Uint8Array,
): SecretKey {
  const secret = concat([...shared]);
  const key = new Uint8Array(hkdfSync("sha256", secret, salt, context, keyBytes));
  for (const bytes of [secret, ...shared]) bytes.fill(0);
  return SecretKey.take(key);
}
