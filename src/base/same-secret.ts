// The only way to compare a presented credential with the expected one. The duration of an ordinary
// comparison reveals how much of a guess was right, so the linter rejects it.
import { timingSafeEqual } from "node:crypto";

/** Constant-time comparison. Only a difference in length returns early. */
export function isSameSecret(presented: Uint8Array, expected: Uint8Array): boolean {
  return presented.length === expected.length && timingSafeEqual(presented, expected);
}
