// Groups exposed secrets by the credential that they hold, so that each row of a report is one
// thing to change. If `shop/prod/db#password` and `jobs/prod/DB_URL` contain the same password,
// they form one group. A secret with two credentials can be in two groups.
//
// Credentials are compared by the digests that the server returns, so no value is needed here.
import type { ValuePart } from "../../../generated/public-contract.ts";
import { someOf } from "../../../base/text.ts";

export interface Holder {
  /**
   * Lists the exposed parts of the secret's value, such as a JSON field or the password in a URL.
   * The list is empty if the server could not compare the value.
   */
  readonly parts: readonly ValuePart[];
}

export interface Credential<Each> {
  /** Credentials that are in exactly the same secrets form one group with several digests. */
  readonly digests: readonly string[];
  readonly holders: readonly Each[];
}

/** Returns the groups in the order in which their first secrets appear in `holders`. */
export function groupByCredential<Each extends Holder>(
  holders: readonly Each[],
): Credential<Each>[] {
  const holdersByDigest = new Map<string, Map<number, Each>>();
  for (const [index, holder] of holders.entries()) {
    // A secret without parts gets a unique placeholder for a digest, and so a group of its own.
    const digests = holder.parts.length > 0 ? innermostDigests(holder.parts) : [` ${index}`];
    for (const digest of digests) {
      const byIndex = holdersByDigest.get(digest) ?? new Map<number, Each>();
      byIndex.set(index, holder);
      holdersByDigest.set(digest, byIndex);
    }
  }
  const groups = new Map<string, { digests: string[]; holders: Each[] }>();
  for (const [digest, byIndex] of holdersByDigest) {
    const key = [...byIndex.keys()].join();
    const group = groups.get(key) ?? { digests: [], holders: [...byIndex.values()] };
    group.digests.push(digest);
    groups.set(key, group);
  }
  return [...groups.values()];
}

/** If both a URL and the password in it are exposed, only the password counts as a credential. */
function innermostDigests(parts: readonly ValuePart[]): string[] {
  const innermost = parts.filter(({ hasParts }) => hasParts !== true);
  return (innermost.length > 0 ? innermost : parts).map(partDigest);
}

/** Servers send a digest with every part. The field is optional only in the generated type. */
export function partDigest({ digest = "" }: ValuePart): string {
  return digest;
}

/** Names each field of a secret that holds one of the digests, such as `shop/prod/db#password`. */
export function nameMatchingFields(
  name: string,
  parts: readonly ValuePart[],
  digests: readonly string[],
): string[] {
  const fields = parts
    .filter((part) => digests.includes(partDigest(part)))
    .map(({ field }) => (field === undefined ? name : `${name}#${field}`));
  return fields.length === 0 ? [name] : [...new Set(fields)];
}

/** Lists up to 20 different names in alphabetical order, and counts the rest. */
export function formatNames(names: Iterable<string>): string {
  return someOf([...new Set(names)].sort(), 20);
}

/** Describes a new value that still shares some text with the exposed one. */
export const unverified = "changed, not verified";
