// The one way to compare what somebody shows with what they would have to know. How long another
// comparison takes tells how much of a guess was right; the linter refuses one.
import { timingSafeEqual } from "node:crypto";

/** Takes as long whatever the two hold. Only that their lengths differ is told at once. */
export function isSameSecret(shown: Uint8Array, expected: Uint8Array): boolean {
  return shown.length === expected.length && timingSafeEqual(shown, expected);
}
