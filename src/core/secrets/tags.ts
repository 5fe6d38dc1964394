// Tags of a secret: unique by key, in the order in which the keys first appeared.
import { accept, refuse, type Outcome } from "../../contract/errors/errors.ts";
import type { Tag } from "./secret.ts";

/** AWS reserves keys with this prefix, in any letter case ("Tagging your AWS resources"). */
const reservedPrefix = "aws:";

/**
 * Adds tags. An existing key keeps its position and gets the new value.
 *
 * Rejects with `reserved_tag_key`, and with `too_many_tags` if the tags grow beyond `limit`.
 */
export function mergeTags(
  before: readonly Tag[],
  added: readonly Tag[],
  limit: number,
): Outcome<readonly Tag[], undefined> {
  const reserved = added.find(({ key }) => isReserved(key));
  if (reserved !== undefined) return refuse("reserved_tag_key", { key: reserved.key });

  const merged = new Map([...before, ...added].map(({ key, value }) => [key, value]));
  // As in AWS, system tags do not count.
  const own = merged.size - before.filter(({ key }) => isReserved(key)).length;
  if (own > limit && merged.size > before.length) {
    return refuse("too_many_tags", { limit });
  }
  return accept(
    Array.from(merged, ([key, value]) => ({ key, value })),
    undefined,
  );
}

/** Whether `tags` already contains every key of `added` with the same value. */
export function hasTags(tags: readonly Tag[], added: readonly Tag[]): boolean {
  const known = new Map(tags.map(({ key, value }) => [key, value]));
  return added.every(({ key, value }) => known.get(key) === value);
}

function isReserved(key: string): boolean {
  return key.slice(0, reservedPrefix.length).toLowerCase() === reservedPrefix;
}
