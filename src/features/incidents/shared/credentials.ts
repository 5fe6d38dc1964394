// Groups exposed secrets by the credential that they hold, so that each row is one thing to change.
import type { ValuePart } from "../../../generated/public-contract.ts";
import { someOf } from "../../../base/text.ts";

export interface Holder {
  /** The parts of its current value that are known. Empty if they could not be compared. */
  readonly parts: readonly ValuePart[];
}

export interface Credential<Each> {
  /** Several if the same secrets hold them all. */
  readonly digests: readonly string[];
  readonly holders: readonly Each[];
}

/** In the order of each one's first holder. */
export function byCredential<Each extends Holder>(holders: readonly Each[]): Credential<Each>[] {
  const places = new Map<string, Set<number>>();
  for (const [at, { parts }] of holders.entries()) {
    // A URL is known because its password is, and need not be changed separately.
    const innermost = parts.filter(({ hasParts }) => hasParts !== true);
    const digests = (innermost.length > 0 ? innermost : parts).map(({ digest = "" }) => digest);
    for (const digest of digests.length > 0 ? digests : [` ${at}`]) {
      places.set(digest, (places.get(digest) ?? new Set<number>()).add(at));
    }
  }
  const groups = new Map<string, { digests: string[]; holders: Each[] }>();
  for (const [digest, all] of places) {
    const key = [...all].join();
    const group = groups.get(key) ?? {
      digests: [],
      holders: [...all].flatMap((at) => holders[at] ?? []),
    };
    groups.set(key, group).get(key)?.digests.push(digest);
  }
  return [...groups.values()];
}

/** Such as `shop/prod/db#password`, for each field of the secret that holds the credential. */
export function placesIn(
  name: string,
  parts: readonly ValuePart[],
  digests: readonly string[],
): string[] {
  const fields = parts
    .filter(({ digest = "" }) => digests.includes(digest))
    .map(({ field }) => (field === undefined ? name : `${name}#${field}`));
  return fields.length === 0 ? [name] : [...new Set(fields)];
}

/** Lists up to 20 different names in alphabetical order, and counts the rest. */
export function formatNames(names: Iterable<string>): string {
  return someOf([...new Set(names)].sort(), 20);
}

export const unverified = "changed, not verified";
