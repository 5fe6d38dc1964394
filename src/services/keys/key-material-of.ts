// The material of keys, by what was chosen and by what sealed a value. The state of a key decides,
// and nobody's policies: whoever asks for a caller asks those first, in key-of-secret.ts. Copies
// that regions make of each other's secrets have no caller.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { SealedMaterial } from "../../crypto/key-material.ts";
import { keyRefFor, type Keyring } from "../../crypto/keyring.ts";
import type { Key } from "../../generated/record-types.ts";
import { newestVersion } from "../../keys/key-rotation.ts";
import { mayDo } from "../../keys/key-states.ts";
import { keyIdOf } from "../../secrets/data-keys.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { noSuchKey } from "./change-key.ts";
import { findKey, keyWithId, type KeySearch } from "./find-key.ts";

/**
 * What seals under the key that a `KmsKeyId` names. Throws `kms_key_not_found`,
 * `kms_key_elsewhere`, and `encryption_failed` for a key that is not enabled.
 */
export function materialThatSeals(
  search: KeySearch,
  keyring: Keyring,
  kmsKeyId: string | undefined,
): SealedMaterial | undefined {
  if (kmsKeyId === undefined || kmsKeyId === "") return defaultMaterial(search, keyring);
  const key = findKey(search, kmsKeyId);
  if (key === undefined) throw noSuchKey(search, kmsKeyId);
  return newestMaterial(key);
}

/** Nothing for the default key as the region began with it. */
export function defaultMaterial(search: KeySearch, keyring: Keyring): SealedMaterial | undefined {
  const rotated = search.records.get(recordTables.key, keyring.defaultKeyId);
  return rotated && newestMaterial(rotated);
}

/**
 * What opens a data key that is sealed under `keyRef`; nothing for what the region began with.
 * Throws `decryption_failed` for a key that is not enabled or that has gone.
 */
export function materialThatOpens(
  search: KeySearch,
  keyring: Keyring,
  keyRef: string,
): SealedMaterial | undefined {
  if (keyring.isFirst(keyRef)) return undefined;
  const key = keyWithId(search, keyIdOf(keyRef));
  const material = key && materialWithRef(key, keyRef);
  if (key === undefined || material === undefined || !mayDo(key, "use")) {
    throw refuseCall("decryption_failed", {});
  }
  return material;
}

/** The version of a key that a reference names; nothing when it was destroyed. */
export function materialWithRef(key: Key, keyRef: string): SealedMaterial | undefined {
  const found = key.versions.find(({ version }) => keyRefFor(key.id, version) === keyRef);
  return found && { keyId: key.id, version: found.version, sealedMaterial: found.sealedMaterial };
}

/** Throws `encryption_failed`. */
export function newestMaterial(key: Key): SealedMaterial {
  const newest = newestVersion(key);
  if (newest === undefined || !mayDo(key, "use")) throw refuseCall("encryption_failed", {});
  return { keyId: key.id, version: newest.version, sealedMaterial: newest.sealedMaterial };
}
