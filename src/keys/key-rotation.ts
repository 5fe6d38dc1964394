// When a key gets a new version, and what that makes of it.
import { epochMs, type EpochMs } from "../base/ids.ts";
import type { Key, KeyVersion } from "../generated/record-types.ts";
import { mayDo } from "./key-states.ts";

/** Versions that one key may have at a time. */
export const keyVersionsMax = 100;

const dayMs = 24 * 3_600_000;

/** The version that seals. A destroyed key has none. */
export function newestVersion({ versions }: Key): KeyVersion | undefined {
  return versions.at(-1);
}

/** Absent when it is not rotated by itself, or has as many versions as a key may have. */
export function nextRotationAt(key: Key): EpochMs | undefined {
  const newest = newestVersion(key);
  const { rotationPeriodDays: days } = key;
  if (days === undefined || newest === undefined || !mayDo(key, "rotate")) return undefined;
  if (key.versions.length >= keyVersionsMax) return undefined;
  return epochMs(newest.createdAt + days * dayMs);
}

/** The one after the newest; numbers are never used again. */
export function nextVersionNumber(key: Key): number {
  return (newestVersion(key)?.version ?? 0) + 1;
}
