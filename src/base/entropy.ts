// The one source of randomness. Everything else is given an `Entropy`, so that a simulation can
// repeat every draw from its seed.
import { randomBytes, randomFillSync, randomInt } from "node:crypto";
import { latin1Text } from "./bytes.ts";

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

function drawnAhead(count: number): Uint8Array {
  if (spent + count > ahead.length) {
    randomFillSync(ahead);
    spent = 0;
  }
  const bytes = ahead.slice(spent, spent + count);
  // Whoever it is for has the only copy.
  ahead.fill(0, spent, spent + count);
  spent += count;
  return bytes;
}

const hexDigits = Buffer.from("0123456789abcdef");
const uuidText = Buffer.from("00000000-0000-0000-0000-000000000000");
/** Where the two digits of each byte stand in it. */
const uuidPlaces = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34];

/**
 * RFC 9562 5.4. Every call has two; `randomUUID` joins each from twenty strings, which whoever
 * reads it first has to make one of.
 */
function uuid(): string {
  const bytes = drawnAhead(uuidPlaces.length);
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x40;
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  uuidPlaces.forEach((place, at) => {
    const byte = bytes[at] ?? 0;
    uuidText[place] = hexDigits[byte >> 4] ?? 0;
    uuidText[place + 1] = hexDigits[byte & 15] ?? 0;
  });
  return latin1Text(uuidText, 0, uuidText.length);
}

export const systemEntropy: Entropy = {
  bytes: (count) => (count <= 64 ? drawnAhead(count) : new Uint8Array(randomBytes(count))),
  below: (below) => randomInt(below),
  uuid,
};
