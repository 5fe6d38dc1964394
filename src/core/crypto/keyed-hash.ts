// HMAC-SHA-256 (RFC 2104) and HKDF-SHA-256 (RFC 5869) for short inputs. Node's versions allocate
// objects and look up the algorithm by name on every call, which takes twice as long as hashing.
import { createHmac, hash } from "node:crypto";
import { writeLatin1 } from "../../base/bytes.ts";
import { sodium } from "./sodium.ts";

const blockBytes = 64;
const digestBytes = 32;
const innerPad = 0x36;
const outerPad = 0x5c;

// Scratch buffers, wiped after each use. Allocating for each step would cost more than the step.
/** Holds the padded key block and the message. Longer messages use Node's HMAC. */
const room = Buffer.alloc(4 * 1024);
const roomMemory = room.buffer;
const keyBlock = new Uint8Array(roomMemory, 0, blockBytes);
const outerText = room.subarray(0, blockBytes + digestBytes);
const digest = new Uint8Array(new ArrayBuffer(digestBytes));
const extracted = new Uint8Array(new ArrayBuffer(digestBytes));

const [firstBlock, secondBlock] = [Uint8Array.of(1), Uint8Array.of(2)];
const hashInto = sodium?.crypto_hash_sha256 ?? hashByNode;

/** Returns a new array, which the caller must wipe if it is a key. */
export function hmacSha256(key: Uint8Array, parts: readonly Uint8Array[]): Uint8Array {
  hmacInto(digest, key, parts);
  const own = digest.slice();
  digest.fill(0);
  return own;
}

/** Writes 64 bytes to `derived`, by default a new array, and returns it. The caller wipes it. */
export function hkdfSha256(
  key: Uint8Array,
  salt: Uint8Array,
  context: Uint8Array,
  derived: Uint8Array = new Uint8Array(2 * digestBytes),
): Uint8Array {
  hmacInto(extracted, salt, [key]);
  hmacInto(digest, extracted, [context, firstBlock]);
  derived.set(digest);
  hmacInto(digest, extracted, [digest, context, secondBlock]);
  derived.set(digest, digestBytes);
  extracted.fill(0);
  digest.fill(0);
  return derived;
}

/** `into` may be one of the parts: they are read before it is written. */
function hmacInto(into: Uint8Array, key: Uint8Array, parts: readonly Uint8Array[]): void {
  const end = parts.reduce((length, part) => length + part.length, blockBytes);
  if (key.length > blockBytes || end > room.length) {
    hmacByNode(into, key, parts);
    return;
  }
  const innerText = new Uint8Array(roomMemory, 0, end);
  layKey(key, innerPad);
  let at = blockBytes;
  for (const part of parts) {
    innerText.set(part, at);
    at += part.length;
  }
  // A string cannot be wiped, but the inner digest is useless without the key.
  const inner = hash("sha256", innerText, "binary");
  layKey(key, outerPad);
  writeLatin1(room, inner, blockBytes);
  hashInto(into, outerText);
  innerText.fill(0);
}

function layKey(key: Uint8Array, pad: number): void {
  for (let at = 0; at < key.length; at += 1) room[at] = (key[at] ?? 0) ^ pad;
  keyBlock.fill(pad, key.length);
}

function hashByNode(into: Uint8Array, content: Uint8Array): void {
  move(into, hash("sha256", content, "buffer"));
}

function hmacByNode(into: Uint8Array, key: Uint8Array, parts: readonly Uint8Array[]): void {
  const hmac = createHmac("sha256", key);
  for (const part of parts) hmac.update(part);
  move(into, hmac.digest());
}

function move(into: Uint8Array, from: Uint8Array): void {
  into.set(from);
  from.fill(0);
}
