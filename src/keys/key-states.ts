// The lifecycle of a KMS key: the actions that each state allows (AWS: KMS Developer Guide, "Key
// states of AWS KMS keys"), the transitions, and key rotation.
import { epochMs, type EpochMs } from "../base/ids.ts";
import { accept, refuse, type Outcome } from "../contract/errors/errors.ts";
import type { Key, KeyVersion } from "../generated/record-types.ts";

export type KeyState = Key["state"];

/** `use`: encrypt or decrypt. `change`: modify anything but its state. */
export type KeyAction =
  | "use"
  | "rotate"
  | "change"
  | "enable"
  | "disable"
  | "schedule_deletion"
  | "cancel_deletion";

const allowed: Readonly<Record<KeyAction, readonly KeyState[]>> = {
  use: ["Enabled"],
  rotate: ["Enabled"],
  change: ["Enabled", "Disabled"],
  enable: ["Enabled", "Disabled"],
  disable: ["Enabled", "Disabled"],
  schedule_deletion: ["Enabled", "Disabled"],
  cancel_deletion: ["PendingDeletion"],
};

export function mayDo({ state }: Key, action: KeyAction): boolean {
  return allowed[action].includes(state);
}

/** The key after something that changes its state. Refuses `kms_key_state`. */
export function moved(
  key: Key,
  action: "enable" | "disable" | "cancel_deletion",
): Outcome<Key, undefined> {
  if (action === "cancel_deletion" && key.state === "Disabled") {
    return refuse("kms_key_state", { keyId: key.id, state: "NotPendingDeletion" });
  }
  if (!mayDo(key, action)) return refuse("kms_key_state", { keyId: key.id, state: key.state });
  // A cancelled deletion leaves the key disabled (AWS: CancelKeyDeletion).
  const state = action === "enable" ? "Enabled" : "Disabled";
  return accept({ ...key, state, deletion: undefined }, undefined);
}

/** Whether the region that manages the key has disabled it for all that share its identities. */
export function isDisabledEverywhere({ stateCount = 0 }: Pick<Key, "stateCount">): boolean {
  return stateCount % 2 === 1;
}

/** The count that passes the key's state on to other regions. */
export function nextStateCount(key: Key): number {
  return (key.stateCount ?? 0) + (isDisabledEverywhere(key) === mayDo(key, "use") ? 1 : 2);
}

/**
 * Applies another region's count, if it is higher. It enables only a key that a count had disabled,
 * and then cancels its deletion, which a backup may have brought back.
 */
export function withStateCount(key: Key, stateCount = 0): Key {
  if (stateCount <= (key.stateCount ?? 0)) return key;
  const counted = { ...key, stateCount };
  if (isDisabledEverywhere(counted)) {
    return mayDo(key, "change") ? { ...counted, state: "Disabled" } : counted;
  }
  const isRevocable = mayDo(key, "change") || mayDo(key, "cancel_deletion");
  return isDisabledEverywhere(key) && isRevocable
    ? { ...counted, state: "Enabled", deletion: undefined }
    : counted;
}

const dayMs = 24 * 3_600_000;

/** Refuses `kms_key_state`. */
export function doomed(
  key: Key,
  { now, windowDays }: { readonly now: EpochMs; readonly windowDays: number },
): Outcome<Key, undefined> {
  if (!mayDo(key, "schedule_deletion")) {
    return refuse("kms_key_state", { keyId: key.id, state: key.state });
  }
  const scheduledFor = epochMs(now + windowDays * dayMs);
  const deletion = { requestedAt: now, scheduledFor, waitedMs: 0 };
  return accept({ ...key, state: "PendingDeletion", deletion }, undefined);
}

/**
 * Whether a key is due for destruction. State time can jump with a leader's wrong clock, so the
 * region must also have counted as much running time.
 */
export function isToBeDestroyed({ deletion }: Key, now: EpochMs): boolean {
  if (deletion === undefined) return false;
  const { requestedAt, scheduledFor, waitedMs } = deletion;
  return now >= scheduledFor && waitedMs >= scheduledFor - requestedAt;
}

/** The tombstone that reports what became of the key. Its material is permanently gone. */
export function destroyed(key: Key): Key {
  return { ...key, state: "Destroyed", deletion: undefined, versions: [], aliases: [] };
}

/** Versions that one key may have at a time. */
export const keyVersionsMax = 100;

/** The version that encrypts. A destroyed key has none. */
export function newestVersion({ versions }: Key): KeyVersion | undefined {
  return versions.at(-1);
}

/** Absent if automatic rotation is off, or the key has reached its limit of versions. */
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
