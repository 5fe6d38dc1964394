// The one way in which a running node decrypts a stored value.
//
// A search reads a secret's record, awaits the next page of an index, and then opens a value of
// that secret. In between, a key's rotation may have rewrapped the value's data key, so that the
// record names a key version that no longer opens the value. The key version is therefore always
// taken from the wrapped data key itself, and a record says only which value is wanted.
import { assert } from "../../../base/assert.ts";
import type { Plaintext } from "../../../base/plaintext.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { SealedVersion, ValueHome } from "../../crypto/keyring.ts";
import { keyRefOf } from "../../crypto/sealed-blob.ts";
import type { StateView } from "../../machine/state-view.ts";
import type { SealedValue, SecretRecord, VersionId } from "../../secrets/secret.ts";
import { openingMaterial, type DecryptingCall } from "./key-of-secret.ts";

type Identity = Pick<SecretRecord, "name" | "arn">;

/**
 * The caller must wipe the plaintext. A scan passes "once", so that it evicts nothing that readers
 * need from the cache. Throws `decryption_failed` if the key is disabled or gone, and `OpenError`
 * if the value is damaged or belongs to another secret.
 */
export function decryptValue(
  call: DecryptingCall,
  home: ValueHome,
  sealed: Pick<SealedVersion, "sealedValue" | "sealedDataKey">,
  use?: "once",
): Plaintext {
  const under = openingMaterial(call, keyRefOf(sealed.sealedDataKey));
  return use === "once"
    ? call.keyring.openValueOnce(home, sealed, under)
    : call.keyring.openValue(home, sealed, under);
}

/**
 * Throws `records_changed` if the version was removed after the caller read the secret's record.
 * The ARN is compared too, because a purged secret's successor may reuse its name and version IDs.
 */
export function requireStillStored(
  view: StateView,
  { name, arn }: Identity,
  versionId: VersionId,
): void {
  const present = view.secret(name, "once");
  if (present?.arn !== arn || !present.versions.has(versionId)) {
    throw refuseCall("records_changed", {});
  }
}

/** Returns the encrypted value of a version that a record lists. Throws `records_changed`. */
export function requireSealedValue(
  view: StateView,
  secret: Identity,
  versionId: VersionId,
): SealedValue {
  const sealed = view.sealedValue(secret.name, versionId);
  if (sealed === undefined) requireStillStored(view, secret, versionId);
  assert(sealed !== undefined, "a version has a value");
  return sealed;
}
