// Shamir's secret sharing: each byte of the secret is the value at 0 of a random polynomial, and a
// share is the polynomials' values at one other x. As many shares as a polynomial has coefficients
// reconstruct the secret; with one fewer, all secrets are equally likely.
//
// Bytes are elements of GF(2^8), the field of AES. No table lookup or branch depends on their
// values, so neither timing nor CPU caches leak them.
import { assert } from "../../base/assert.ts";
import type { Entropy } from "../../base/entropy.ts";

/** The values of the polynomials at `x`. `x` is not secret. */
export interface Point {
  /** From 1 to 255. */
  readonly x: number;
  /** As long as the secret. */
  readonly y: Uint8Array;
}

/** One point for each x from 1 to `count`. Any `threshold` of them reconstruct the secret. */
export function splitSecret(
  secret: Uint8Array,
  { count, threshold }: { readonly count: number; readonly threshold: number },
  entropy: Entropy,
): readonly Point[] {
  assert(threshold >= 2 && threshold <= count && count <= 255, "as many shares as there can be");
  const coefficients = Array.from({ length: threshold - 1 }, () => entropy.bytes(secret.length));
  const points = Array.from({ length: count }, (_, place) => {
    const x = place + 1;
    // Horner's rule, the highest power first.
    const y = new Uint8Array(secret.length);
    for (const bytes of [...coefficients, secret]) {
      for (let at = 0; at < y.length; at += 1) {
        y[at] = product(y[at] ?? 0, x) ^ (bytes[at] ?? 0);
      }
    }
    return { x, y };
  });
  for (const bytes of coefficients) bytes.fill(0);
  return points;
}

/** The secret, given enough points of one split. Otherwise returns garbage, without an error. */
export function joinSecret(points: readonly Point[]): Uint8Array {
  const places = points.map(({ x }) => x);
  assert(!places.includes(0) && new Set(places).size === points.length, "each place once");
  const secret = new Uint8Array(points[0]?.y.length ?? 0);
  for (const { x, y } of points) {
    const share = weight(x, places);
    for (let at = 0; at < secret.length; at += 1) {
      secret[at] = (secret[at] ?? 0) ^ product(y[at] ?? 0, share);
    }
  }
  return secret;
}

/** The Lagrange coefficient of the point `x`, evaluated at 0. XOR both adds and subtracts. */
function weight(x: number, places: readonly number[]): number {
  return places
    .filter((other) => other !== x)
    .reduce((share, other) => product(share, product(other, inverse(x ^ other))), 1);
}

/** Multiplies modulo x^8 + x^4 + x^3 + x + 1, always in eight steps. */
export function product(one: number, other: number): number {
  let sum = 0;
  let shifted = one;
  for (let bit = 0; bit < 8; bit += 1) {
    // A mask of all ones or all zeros replaces a branch.
    sum ^= shifted & -((other >> bit) & 1);
    shifted = (shifted << 1) ^ (0x11b & -(shifted >> 7));
  }
  return sum;
}

/** a^255 = 1 for every nonzero a, so the inverse of a is a^254. */
export function inverse(element: number): number {
  let power = element;
  for (let step = 0; step < 6; step += 1) power = product(product(power, power), element);
  return product(power, power);
}
