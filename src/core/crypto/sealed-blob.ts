// HFV1, the format of every encrypted blob. NaCl's secretbox has neither associated data nor key
// commitment, so this file adds both: a key for each blob, derived from the context, and a MAC over
// the header and context that is verified before decryption.
//
//   "HFV1" | algorithm u8 | keyRef length u8 | keyRef | salt 32 | nonce 24 | commitment 32 | box
//
//   box key ‖ commitment key = HKDF-SHA-256(key, salt, context, 64)
//                              with "holdfast/v1/long-context" ‖ 0 ‖ SHA-256(context) in place of
//                              a context of more than 1024 bytes
//   commitment               = HMAC-SHA-256(commitment key, everything before it ‖ context)
import { createHash, createHmac, hkdfSync } from "node:crypto";
import nacl from "tweetnacl";
import { assert } from "../../base/assert.ts";
import {
  beginsWith,
  concat,
  latin1Text,
  shortLivedBytes,
  utf8Key,
  writeLatin1,
  hasSameBytes,
} from "../../base/bytes.ts";
import type { Entropy } from "../../base/entropy.ts";
import { valueBytes } from "../../base/plaintext.ts";
import { OpenError } from "./open-error.ts";
import { labelOf, purposes } from "./purpose.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { keyBytes, type SecretKey } from "./secret-key.ts";
import { sodium as installed } from "./sodium.ts";

// NaCl's secretbox (XSalsa20-Poly1305), by tweetnacl, or by libsodium where the package has a
// binary for the platform: the same bytes in a fifth of the time.

export const nonceBytes = nacl.secretbox.nonceLength;
/** The length of a box minus the length of its plaintext. */
export const boxOverheadBytes = nacl.secretbox.overheadLength;

export interface Secretbox {
  /** Fills `box`, which is longer than the plaintext by `boxOverheadBytes`. */
  seal(box: Uint8Array, plaintext: Uint8Array, nonce: Uint8Array, key: Uint8Array): void;
  /**
   * Fills `plaintext`, which is `boxOverheadBytes` shorter than the box. Returns false, and writes
   * no decrypted data, if the key or nonce is wrong or the box was modified.
   */
  open(plaintext: Uint8Array, box: Uint8Array, nonce: Uint8Array, key: Uint8Array): boolean;
}

export const portableSecretbox: Secretbox = {
  seal: (box, plaintext, nonce, key) => {
    box.set(nacl.secretbox(plaintext, nonce, key));
  },
  open: (plaintext, box, nonce, key) => {
    const opened = nacl.secretbox.open(box, nonce, key);
    if (opened === null) return false;
    plaintext.set(opened);
    // nacl returns a view into a larger buffer. Wipe the whole buffer.
    new Uint8Array(opened.buffer).fill(0);
    return true;
  },
};

/** Undefined if libsodium is missing, built for another platform, or disagrees with tweetnacl. */
export function nativeSecretbox(): Secretbox | undefined {
  const sodium = installed;
  if (sodium === undefined) return undefined;
  const native: Secretbox = {
    seal: sodium.crypto_secretbox_easy,
    open: (plaintext, box, nonce, key) =>
      box.length >= boxOverheadBytes &&
      sodium.crypto_secretbox_open_easy(plaintext, box, nonce, key),
  };
  return isAlike(native) ? native : undefined;
}

/** Self-test against tweetnacl: blobs must always decrypt on machines without libsodium too. */
function isAlike(native: Secretbox): boolean {
  const [plaintext, nonce, key] = [100, nonceBytes, 32].map((length) =>
    Uint8Array.from({ length }, (_, at) => (at * 7) & 0xff),
  ) as [Uint8Array, Uint8Array, Uint8Array];
  const box = nacl.secretbox(plaintext, nonce, key);
  const [sealed, opened] = [new Uint8Array(box.length), new Uint8Array(plaintext.length)];
  native.seal(sealed, plaintext, nonce, key);
  const isOpen = native.open(opened, box, nonce, key);
  return isOpen && hasSameBytes(sealed, box) && hasSameBytes(opened, plaintext);
}

export const secretbox: Secretbox = nativeSecretbox() ?? portableSecretbox;

const magic = utf8Key("HFV1");
/** HKDF-SHA-256, XSalsa20-Poly1305, HMAC-SHA-256. No other algorithm is defined. */
const algorithm = 1;

const saltBytes = 32;
const commitmentBytes = 32;
const keyRefAt = magic.length + 2;
/** The longest `info` that Node's HKDF accepts. A longer context is replaced by its digest. */
const maxInfoBytes = 1024;

interface Sealing {
  readonly key: SecretKey;
  /** Identifies the key needed to decrypt the blob. Authenticated, but not secret. */
  readonly keyRef: string;
  /** The encryption context that the blob is bound to: see purpose.ts. */
  readonly context: Uint8Array;
  /** The caller keeps ownership, and wipes it. */
  readonly plaintext: Uint8Array;
}

/** Encrypts. The result is a view into a shared buffer: copy it to retain it for long. */
export function seal(sealing: Sealing, entropy: Entropy): Uint8Array {
  const { key, keyRef, context, plaintext } = sealing;
  assert(isKeyRef(keyRef), "a key reference is 1 to 64 printable characters");
  const { saltAt, nonceAt, commitmentAt, boxAt } = layoutOf(keyRef.length);
  const blob = shortLivedBytes(boxAt + boxOverheadBytes + plaintext.length);
  blob.set(magic);
  blob[magic.length] = algorithm;
  blob[keyRefAt - 1] = keyRef.length;
  writeLatin1(blob, keyRef, keyRefAt);
  const salt = entropy.bytes(saltBytes);
  blob.set(salt, saltAt);
  blob.set(entropy.bytes(nonceBytes), nonceAt);

  using keys = deriveKeys(key, salt, context);
  blob.set(commitment(keys, blob.subarray(0, commitmentAt), context), commitmentAt);
  secretbox.seal(blob.subarray(boxAt), plaintext, blob.subarray(nonceAt, commitmentAt), keys.box);
  return blob;
}

/**
 * Decrypts into a new array, which the caller owns and wipes.
 *
 * Throws only `OpenError`, whatever the input.
 */
export function open(key: SecretKey, context: Uint8Array, blob: Uint8Array): Uint8Array {
  const layout = parse(blob);
  using keys = deriveKeys(key, blob.subarray(layout.saltAt, layout.nonceAt), context);
  requireCommitted(keys, context, blob, layout);
  const nonce = blob.subarray(layout.nonceAt, layout.commitmentAt);
  const box = blob.subarray(layout.boxAt);
  const plaintext = new Uint8Array(box.length - boxOverheadBytes);
  if (secretbox.open(plaintext, box, nonce, keys.box)) return plaintext;
  throw new OpenError("not_authentic");
}

/** The box key of one blob. Deriving and verifying it, most of decryption's cost, happens once. */
export class BlobOpener implements Disposable {
  /** The bytes before the box. Only these have been verified. */
  readonly #head: Uint8Array;
  readonly #nonce: Uint8Array;
  readonly #boxKey: Uint8Array;

  /** Copies both into one array: a view would keep the whole stored row in memory. */
  private constructor(head: Uint8Array, boxKey: Uint8Array) {
    const own = concat([boxKey, head]);
    this.#boxKey = own.subarray(0, keyBytes);
    this.#head = own.subarray(keyBytes);
    this.#nonce = own.subarray(-commitmentBytes - nonceBytes, -commitmentBytes);
  }

  /** Verifies the commitment. Throws `OpenError` if the key or the context is wrong. */
  static prove(key: SecretKey, context: Uint8Array, blob: Uint8Array): BlobOpener {
    const layout = parse(blob);
    using keys = deriveKeys(key, blob.subarray(layout.saltAt, layout.nonceAt), context);
    requireCommitted(keys, context, blob, layout);
    return new BlobOpener(blob.subarray(0, layout.boxAt), keys.box);
  }

  /** Whether `blob` has the verified header. Does not authenticate the box. */
  isFor(blob: Uint8Array): boolean {
    return beginsWith(blob, this.#head);
  }

  /** Like the function `open`, but allocates the plaintext with `valueBytes`. */
  open(blob: Uint8Array): Uint8Array {
    const box = blob.subarray(this.#head.length);
    if (!this.isFor(blob) || box.length < boxOverheadBytes) throw new OpenError("not_authentic");
    const plaintext = valueBytes(box.length - boxOverheadBytes);
    if (secretbox.open(plaintext, box, this.#nonce, this.#boxKey)) return plaintext;
    throw new OpenError("not_authentic");
  }

  [Symbol.dispose](): void {
    this.#boxKey.fill(0);
  }
}

/** The blob's key reference. It is unauthenticated until the blob has been decrypted. */
export function keyRefOf(blob: Uint8Array): string {
  return latin1Text(blob, keyRefAt, parse(blob).saltAt);
}

/** Byte offsets of a blob's fields. */
interface Layout {
  readonly saltAt: number;
  readonly nonceAt: number;
  readonly commitmentAt: number;
  readonly boxAt: number;
}

function layoutOf(keyRefLength: number): Layout {
  const saltAt = keyRefAt + keyRefLength;
  const nonceAt = saltAt + saltBytes;
  const commitmentAt = nonceAt + nonceBytes;
  return { saltAt, nonceAt, commitmentAt, boxAt: commitmentAt + commitmentBytes };
}

function parse(blob: Uint8Array): Layout {
  if (!beginsWith(blob, magic)) throw new OpenError("malformed");
  if (blob[magic.length] !== algorithm) throw new OpenError("malformed");

  const layout = layoutOf(blob[keyRefAt - 1] ?? 0);
  if (blob.length < layout.boxAt + boxOverheadBytes) throw new OpenError("malformed");
  if (!isKeyRef(latin1Text(blob, keyRefAt, layout.saltAt))) throw new OpenError("malformed");
  return layout;
}

/** 1 to 64 printable characters, enough for a UUID, `#` and a version. */
function isKeyRef(text: string): boolean {
  return /^[!-~]{1,64}$/.test(text);
}

/** Throws `OpenError` unless the blob commits to these keys and this context. */
function requireCommitted(
  keys: BlobKeys,
  context: Uint8Array,
  blob: Uint8Array,
  { commitmentAt, boxAt }: Layout,
): void {
  const expected = commitment(keys, blob.subarray(0, commitmentAt), context);
  if (isSameSecret(expected, blob.subarray(commitmentAt, boxAt))) return;
  throw new OpenError("not_authentic");
}

/** The two keys of one blob. Disposing wipes them. */
class BlobKeys implements Disposable {
  readonly box: Uint8Array;
  readonly commitment: Uint8Array;

  constructor(derived: ArrayBuffer) {
    this.box = new Uint8Array(derived, 0, keyBytes);
    this.commitment = new Uint8Array(derived, keyBytes);
  }

  [Symbol.dispose](): void {
    this.box.fill(0);
    this.commitment.fill(0);
  }
}

function deriveKeys(key: SecretKey, salt: Uint8Array, context: Uint8Array): BlobKeys {
  return new BlobKeys(hkdfSync("sha256", key.reveal(), salt, infoOf(context), 2 * keyBytes));
}

/**
 * HKDF's `info`: the context itself if it fits, which keeps existing blobs readable; otherwise its
 * digest, under a reserved label so that it cannot collide with a real context.
 */
function infoOf(context: Uint8Array): Uint8Array {
  if (context.length <= maxInfoBytes) return context;
  const digest = createHash("sha256").update(context).digest();
  return concat([utf8Key(labelOf(purposes.longContext)), Uint8Array.of(0), digest]);
}

function commitment(keys: BlobKeys, header: Uint8Array, context: Uint8Array): Uint8Array {
  return createHmac("sha256", keys.commitment).update(header).update(context).digest();
}
