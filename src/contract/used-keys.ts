// Which keys applications encrypt their own data with, for the command line and the console.
import { someOf } from "../base/text.ts";
import type { KeyMetadata } from "../generated/public-contract.ts";

const maxNamed = 50;

export function isUsedKey({ lastUsedDate, keyState }: KeyMetadata): boolean {
  return lastUsedDate !== undefined && keyState !== "Destroyed";
}

/** Returns an empty string if no key is used. */
export function nameUsedKeys(keys: readonly KeyMetadata[]): string {
  const names = keys.filter(isUsedKey).map(({ aliases, keyId }) => aliases[0] ?? String(keyId));
  return someOf(names, maxNamed);
}
