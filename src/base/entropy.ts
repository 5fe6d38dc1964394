// The only source of randomness. All other code is given an `Entropy`, so that a simulation can
// reproduce every random value from its seed.
import { randomBytes, randomFillSync, randomInt, randomUUID } from "node:crypto";

export interface Entropy {
  /** Fresh, unpooled bytes that the caller owns and may wipe. */
  bytes(count: number): Uint8Array;

  /** A whole number in `[0, below)`, without bias. */
  below(below: number): number;

  /** A version 4 UUID. */
  uuid(): string;
}

/**
 * A pool of random bytes for keys, salts and nonces: requesting each from the system costs more
 * than the encryption that uses it.
 */
const ahead = new Uint8Array(4_096);
/** The bytes before this offset have been handed out. */
let spent = ahead.length;

function generatedAhead(count: number): Uint8Array {
  if (spent + count > ahead.length) {
    randomFillSync(ahead);
    spent = 0;
  }
  const bytes = ahead.slice(spent, spent + count);
  // Wipe the pool, so that the caller has the only copy.
  ahead.fill(0, spent, spent + count);
  spent += count;
  return bytes;
}

export const systemEntropy: Entropy = {
  bytes: (count) => (count <= 64 ? generatedAhead(count) : new Uint8Array(randomBytes(count))),
  below: (below) => randomInt(below),
  uuid: () => randomUUID(),
};
