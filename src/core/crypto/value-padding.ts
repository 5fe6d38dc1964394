// Hides a secret value's exact length: a u32 length, the value, then zeros up to the next step.
import { assert } from "../../base/assert.ts";
import { Plaintext, valueBytes } from "../../base/plaintext.ts";
import { u32be } from "./purpose.ts";
import { OpenError } from "./open-error.ts";

const lengthBytes = 4;

/** `coarse` is only read: 0.1.0 wrote it while a member's feature level was not yet announced. */
type Padding = "fine" | "coarse";

/** Lengths up to `most` are padded to a multiple of `step`; longer ones to a multiple of 1 KiB. */
const steps: Readonly<Record<Padding, readonly (readonly [most: number, step: number])[]>> = {
  fine: [
    [1024, 64],
    [4 * 1024, 256],
  ],
  coarse: [[1024, 64]],
};
const largestStep = 1024;

/** Returns a new array that contains the value. The caller wipes it. */
export function pad(value: Uint8Array): Uint8Array {
  const padded = valueBytes(paddedLength(value.length, "fine"));
  padded.set(u32be(value.length));
  padded.set(value, lengthBytes);
  return padded;
}

/**
 * Returns a view of the value; the rest of `padded` is only its length and zeros. Throws
 * `OpenError` unless the padding is exactly `fine` or `coarse`.
 */
export function unpad(padded: Uint8Array): Uint8Array {
  if (padded.length < lengthBytes) throw new OpenError("malformed");
  let length = 0;
  for (let at = 0; at < lengthBytes; at += 1) length = 256 * length + (padded[at] ?? 0);
  const isPadded = (padding: Padding): boolean => padded.length === paddedLength(length, padding);
  if (!isPadded("fine") && !isPadded("coarse")) throw new OpenError("malformed");
  for (let at = lengthBytes + length; at < padded.length; at += 1) {
    if (padded[at] !== 0) throw new OpenError("malformed");
  }
  return padded.subarray(lengthBytes, lengthBytes + length);
}

/** Like `unpad`, but takes ownership of `padded`, and wipes it if the padding is invalid. */
export function valueIn(padded: Uint8Array): Plaintext {
  try {
    return Plaintext.take(unpad(padded));
  } catch (error) {
    padded.fill(0);
    throw error;
  }
}

/** Above a few hundred bytes, `fine` padding adds at most 25%. */
export function paddedLength(valueLength: number, padding: Padding): number {
  assert(valueLength >= 0, "a length is not negative");
  const needed = lengthBytes + valueLength;
  const [, step] = steps[padding].find(([limit]) => needed <= limit) ?? [undefined, largestStep];
  return Math.ceil(needed / step) * step;
}
