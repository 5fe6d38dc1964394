// The one source of randomness. Everything else is given an `Entropy`, so that a simulation can
// repeat every draw from its seed.
import { randomBytes, randomFillSync, randomInt } from "node:crypto";

export interface Entropy {
  /** Fresh, unpooled bytes that the caller owns and may wipe. */
  bytes(count: number): Uint8Array;

  /** A whole number in `[0, below)`, without bias. */
  below(below: number): number;

  /** A version 4 UUID. */
  uuid(): string;
}

/**
 * Drawn ahead for keys, salts and nonces: asking the system for each costs more than sealing with
 * them does.
 */
const ahead = new Uint8Array(4_096);
/** What is handed out before here. */
let spent = ahead.length;

/** Where so many bytes stand that nobody has had. */
function spend(count: number): number {
  if (spent + count > ahead.length) {
    randomFillSync(ahead);
    spent = 0;
  }
  spent += count;
  return spent - count;
}

function drawnAhead(count: number): Uint8Array {
  const first = spend(count);
  const bytes = new Uint8Array(count);
  for (let at = 0; at < count; at += 1) {
    bytes[at] = ahead[first + at] ?? 0;
    // Whoever it is for has the only copy.
    ahead[first + at] = 0;
  }
  return bytes;
}

const uuidText = Buffer.alloc(36, "00000000-0000-4000-8000-000000000000");
const freeDigits = [...uuidText.keys()].filter((at) => uuidText[at] === 0x30);
const variantDigit = 19;

/** RFC 9562 5.4. Node's own is a text of twenty pieces, which are slow to put together. */
function uuid(): string {
  let next = spend(freeDigits.length + 1);
  for (const at of freeDigits) {
    uuidText[at] = "0123456789abcdef".charCodeAt((ahead[next] ?? 0) & 15);
    next += 1;
  }
  uuidText[variantDigit] = "89ab".charCodeAt((ahead[next] ?? 0) & 3);
  return uuidText.toString("latin1");
}

export const systemEntropy: Entropy = {
  bytes: (count) => (count <= 64 ? drawnAhead(count) : new Uint8Array(randomBytes(count))),
  below: (below) => randomInt(below),
  uuid,
};
