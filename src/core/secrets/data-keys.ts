// Data keys that are rewrapped under another KMS key or key version. The encrypted values do not
// change.
import type { SecretRecord, VersionId } from "./secret.ts";

export interface RewrappedDataKey {
  readonly versionId: VersionId;
  /** The key version that now wraps the data key. */
  readonly keyRef: string;
  readonly sealedDataKey: Uint8Array;
  /** `markOf` the wrapped key to replace. In place of any other, this one would decrypt nothing. */
  readonly replaces: Uint8Array;
}

const markBytes = 16;

/** The KMS key in a key reference such as `<key id>#1`. */
export function keyIdOf(keyRef: string): string {
  return keyRef.replace(/#[^#]*$/, "");
}

/** Identifies a wrapped data key by its last bytes, which are effectively random. */
export function markOf(sealedDataKey: Uint8Array): Uint8Array {
  return sealedDataKey.slice(-markBytes);
}

/** Updates the key references of the rewrapped versions. Skips versions that no longer exist. */
export function withDataKeys(
  versions: SecretRecord["versions"],
  dataKeys: readonly RewrappedDataKey[],
): SecretRecord["versions"] {
  if (dataKeys.length === 0) return versions;
  const successors = new Map(versions);
  for (const { versionId, keyRef } of dataKeys) {
    const version = versions.get(versionId);
    if (version !== undefined) successors.set(versionId, { ...version, keyRef });
  }
  return successors;
}
