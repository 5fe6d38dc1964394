// Rewraps the data keys of many secrets under a newer key version, after a KMS key rotation.
// Readers and watchers see no change.
import { changeTo, isTarget } from "../change.ts";
import { withDataKeys, type RewrappedDataKey } from "../data-keys.ts";
import type { SecretChange, SecretRecord, SecretTarget } from "../secret.ts";

export interface RewrapDataKeys {
  readonly kind: "rewrap_data_keys";
  /** With at most `rewrapDataKeysMax` data keys in all. */
  readonly secrets: readonly RewrappedSecret[];
}

export interface RewrappedSecret extends SecretTarget {
  readonly dataKeys: readonly RewrappedDataKey[];
}

export interface RewrapDataKeysReply {
  /** How many data keys were replaced. */
  readonly rewrapped: number;
}

/** How many data keys a proposer puts into one command; apply accepts any number. */
export const rewrapDataKeysMax = 256;

/** Undefined if the secret no longer exists or has no data key to replace. */
export function rewrapSecret(
  secret: SecretRecord | undefined,
  target: SecretTarget,
  dataKeys: readonly RewrappedDataKey[],
): SecretChange | undefined {
  if (!isTarget(secret, target) || dataKeys.length === 0) return undefined;
  return changeTo({ ...secret, versions: withDataKeys(secret.versions, dataKeys) });
}
