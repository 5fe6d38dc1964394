// Encrypts and signs a replication batch for one region. The context has the direction,
// sequence number and previous batch's digest, so a batch cannot be redirected or replayed.
//
//   key       = HKDF-SHA-256(X25519(fresh, receiver) ‖ X25519(sender, receiver),
//                            fresh public key ‖ receiver's public key, context, 32)
//   signature = Ed25519(sender, SHA-512(context ‖ fresh public key ‖ box))
import { createHash, hkdfSync } from "node:crypto";
import { concat } from "../../base/bytes.ts";
import type { Entropy } from "../../base/entropy.ts";
import { contextOf, purposes } from "./purpose.ts";
import { OpenError } from "./open-error.ts";
import { isSignedBy, agreeOnce, type LinkKeys, type LinkPublicKeys } from "./curve-keys.ts";
import { open, seal } from "./sealed-blob.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";

/** A batch's position in its stream. Both regions know every field before decryption. */
export interface BatchAddress {
  readonly from: BatchEndpoint;
  readonly to: BatchEndpoint;
  /** Numbers the batches sent in this direction, from 1. */
  readonly sequence: number;
  /** `regionBatchDigest` of the previous batch; empty for the first. */
  readonly previous: Uint8Array;
}

export interface BatchEndpoint {
  readonly clusterId: string;
  readonly region: string;
}

export interface EncryptedBatch {
  readonly freshKey: Uint8Array;
  readonly box: Uint8Array;
  readonly signature: Uint8Array;
}

const keyRef = "region-parcel#1";

/** The caller keeps ownership of `content`, and wipes it. */
export function encryptRegionBatch(
  place: BatchAddress,
  { own, receiver }: { readonly own: LinkKeys; readonly receiver: LinkPublicKeys },
  content: Uint8Array,
  entropy: Entropy,
): EncryptedBatch {
  const context = contextFor(place);
  const fresh = agreeOnce(Uint8Array.from(entropy.bytes(keyBytes)), receiver.agreement);
  const shared = [fresh.shared, own.agree(receiver.agreement)];
  using key = parcelKey(shared, concat([fresh.publicKey, receiver.agreement]), context);
  const box = seal({ key, keyRef, context, plaintext: content }, entropy);
  const signature = own.sign(signedDigest(context, fresh.publicKey, box));
  return { freshKey: fresh.publicKey, box, signature };
}

/** Returns a new array, which the caller wipes. Throws only `OpenError`, whatever the input. */
export function decryptRegionBatch(
  place: BatchAddress,
  { own, sender }: { readonly own: LinkKeys; readonly sender: LinkPublicKeys },
  { freshKey, box, signature }: EncryptedBatch,
): Uint8Array {
  const context = contextFor(place);
  if (!isSignedBy(sender.signing, signedDigest(context, freshKey, box), signature)) {
    throw new OpenError("not_authentic");
  }
  const shared = [own.agree(freshKey), own.agree(sender.agreement)];
  using key = parcelKey(shared, concat([freshKey, own.publicKeys.agreement]), context);
  return open(key, context, box);
}

/** The digest that the next batch uses as `previous`. */
export function regionBatchDigest(
  place: BatchAddress,
  { freshKey, box }: EncryptedBatch,
): Uint8Array {
  return signedDigest(contextFor(place), freshKey, box).subarray(0, keyBytes);
}

function contextFor({ from, to, sequence, previous }: BatchAddress): Uint8Array {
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
