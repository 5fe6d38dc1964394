// Looks up key material for encryption and decryption. Only the key's state is checked:
// key-of-secret.ts authorizes callers first, and replication has no caller.
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { UnusableKey } from "../../../contract/errors/keys.ts";
import type { SealedMaterial } from "../../crypto/key-material.ts";
import { keyRefFor, type Keyring } from "../../crypto/keyring.ts";
import { keyRefOf } from "../../crypto/sealed-blob.ts";
import type { Key } from "../../../generated/record-types.ts";
import { newestVersion, mayDo } from "../../keys/key-states.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { keyIdOf } from "../../secrets/data-keys.ts";
import { noSuchKey } from "./change-key.ts";
import { findKey, keyWithId, type KeySearch } from "./find-key.ts";
import { contentsOf } from "../all-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

/**
 * The material that encrypts under a `KmsKeyId`. Throws `kms_key_not_found`, `kms_key_elsewhere`,
 * and `encryption_failed` for a key that is not enabled.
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

/** Undefined for the initial version of the default key. */
export function defaultMaterial(search: KeySearch, keyring: Keyring): SealedMaterial | undefined {
  const rotated = search.records.get(recordTables.key, keyring.defaultKeyId);
  return rotated && newestMaterial(rotated);
}

/**
 * The material that unwraps a data key under `keyRef`; undefined for the initial default key.
 * Throws `decryption_failed` for a key that is not enabled or is gone.
 */
export function decryptingMaterial(
  search: KeySearch,
  keyring: Keyring,
  keyRef: string,
): SealedMaterial | undefined {
  if (keyring.isFirst(keyRef)) return undefined;
  const key = keyWithId(search, keyIdOf(keyRef));
  const material = key && materialWithRef(key, keyRef);
  if (key === undefined || material === undefined || !mayDo(key, "use")) {
    throw refuseCall("decryption_failed", describeUnusable(key));
  }
  return material;
}

function describeUnusable(key: Key | undefined): UnusableKey {
  if (key === undefined || key.state === "Destroyed" || mayDo(key, "use")) return {};
  const state = key.state === "Disabled" ? "disabled" : "scheduled for deletion";
  return { keyId: key.id, key: key.aliases[0] ?? key.id, state };
}

/** The key version that `keyRef` names; undefined if it was destroyed. */
export function materialWithRef(key: Key, keyRef: string): SealedMaterial | undefined {
  const found = key.versions.find(({ version }) => keyRefFor(key.id, version) === keyRef);
  return found && { keyId: key.id, version: found.version, sealedMaterial: found.sealedMaterial };
}

/** Throws `encryption_failed`. */
export function newestMaterial(key: Key): SealedMaterial {
  const newest = newestVersion(key);
  if (newest === undefined || !mayDo(key, "use")) {
    throw refuseCall("encryption_failed", describeUnusable(key));
  }
  return { keyId: key.id, version: newest.version, sealedMaterial: newest.sealedMaterial };
}

// Orphans stay encrypted under their original keys until an operator adopts or discards them.

export interface SealedOrphan {
  /** The name of the secret that the orphan was a version of. */
  readonly name: string;
  readonly keyRef: string;
}

export async function* orphansUnder(
  view: Pick<QueryView, "records">,
  { id }: Pick<Key, "id">,
): AsyncGenerator<SealedOrphan> {
  for await (const [{ name, sealedDataKey }] of contentsOf(view, recordTables.orphan)) {
    const keyRef = sealedDataKey && keyRefOf(sealedDataKey);
    if (keyRef !== undefined && keyIdOf(keyRef) === id) yield { name, keyRef };
  }
}
