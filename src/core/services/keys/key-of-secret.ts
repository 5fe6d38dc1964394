// How secrets use keys. Every encryption and decryption looks up the key and checks its state;
// nothing is cached. key-use.ts defines the permissions that the caller needs.
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { SealedMaterial } from "../../crypto/key-material.ts";
import { OpenError } from "../../crypto/open-error.ts";
import { keyRefOf } from "../../crypto/sealed-blob.ts";
import type { Key } from "../../../generated/record-types.ts";
import { mayDo } from "../../keys/key-states.ts";
import { keyIdOf, markOf, type RewrappedDataKey } from "../../secrets/data-keys.ts";
import {
  currentLabel,
  pendingLabel,
  type SecretRecord,
  type VersionId,
  previousLabel,
} from "../../secrets/secret.ts";
import { noSuchKey } from "./change-key.ts";
import { defaultKey, findKey, keySearch, keyWithId } from "./find-key.ts";
import { defaultMaterial, decryptingMaterial, newestMaterial } from "./key-material-of.ts";
import type { OperationCall } from "../operation-call.ts";
import { isMet, type CallerInState } from "../requirements.ts";
import { keyUse } from "./key-use.ts";

/**
 * Returns the choice of key to store: the empty string for the default key, by any name. Throws
 * `kms_key_not_found`, `kms_key_elsewhere` and `encryption_failed`.
 */
export function requireChoice(call: OperationCall, kmsKeyId: string): string {
  if (kmsKeyId === "") return "";
  const search = keySearch(call.deps);
  const key = findKey(search, kmsKeyId);
  if (key === undefined) throw noSuchKey(search, kmsKeyId);
  if (key.id === call.keyring.defaultKeyId) return "";
  if (!mayDo(key, "use")) throw refuseCall("encryption_failed", {});
  return kmsKeyId;
}

/**
 * The material that encrypts a secret's next value; undefined for the initial default key. Throws
 * `encryption_failed` for a key that is not enabled or is gone.
 */
export function sealingMaterial(
  call: OperationCall,
  kmsKeyId: string | undefined,
): SealedMaterial | undefined {
  const search = keySearch(call.deps);
  if (kmsKeyId === undefined || kmsKeyId === "") return defaultMaterial(search, call.keyring);
  const key = findKey(search, kmsKeyId);
  if (key === undefined) throw refuseCall("encryption_failed", {});
  return newestMaterial(key);
}

export interface DecryptingCall extends Pick<OperationCall, "keyring"> {
  readonly deps: Pick<OperationCall["deps"], "group" | "identity">;
}

/**
 * The material that decrypts a value under `keyRef`; undefined for the initial default key. Throws
 * `decryption_failed` for a key that is not enabled or is gone.
 */
export function openingMaterial(call: DecryptingCall, keyRef: string): SealedMaterial | undefined {
  const { keyring, deps } = call;
  if (keyring.isFirst(keyRef)) return undefined;
  const search = keySearch(deps);
  return decryptingMaterial(search, keyring, keyRef);
}

/** The labels whose versions a rotation copies fields from: a pending version becomes current. */
export const rotatedLabels: readonly string[] = [currentLabel, pendingLabel];

/**
 * The versions among `versionIds` that are under another key than the secret's chosen one. A
 * rotation would copy their other fields to the chosen key.
 */
export function versionsUnderOtherKeys(
  { deps }: Pick<CallerInState, "deps">,
  { versions, labels, kmsKeyId = "" }: SecretRecord,
  versionIds: readonly VersionId[] = rotatedLabels.flatMap((label) => labels.get(label) ?? []),
): readonly { readonly versionId: VersionId; readonly key: Key }[] {
  const search = keySearch(deps);
  const chosen = kmsKeyId === "" ? defaultKey(search) : findKey(search, kmsKeyId);
  return versionIds.flatMap((versionId) => {
    const keyRef = versions.get(versionId)?.keyRef ?? "";
    const key = keyRef === "" ? undefined : keyWithId(search, keyIdOf(keyRef));
    const isOther = key !== undefined && key.id !== chosen?.id && key.state !== "Destroyed";
    return isOther ? [{ versionId, key }] : [];
  });
}

// When a secret changes its key, the data keys of its versions in use are rewrapped (AWS:
// UpdateSecret, KmsKeyId). Versions with other labels or none keep their key.

const movedLabels = [currentLabel, pendingLabel, previousLabel];

/**
 * `choice` comes from `requireChoice`. As in AWS, if the caller may not decrypt with the old key or
 * encrypt with the new one, only later values use the new key. Values under a destroyed key are
 * skipped. Throws `decryption_failed` if an old key is disabled or pending deletion.
 */
export function movedDataKeys(
  call: OperationCall,
  secret: SecretRecord,
  choice: string,
): readonly RewrappedDataKey[] {
  const search = keySearch(call.deps);
  const target = choice === "" ? defaultKey(search) : findKey(search, choice);
  if (target === undefined) throw refuseCall("encryption_failed", {});
  const to = newestMaterial(target);
  const versionIds = movedLabels.flatMap((label) => secret.labels.get(label) ?? []);
  const moves = [...new Set(versionIds)].flatMap((versionId) => {
    const keyRef = secret.versions.get(versionId)?.keyRef;
    if (keyRef === undefined || keyIdOf(keyRef) === target.id) return [];
    const source = keyWithId(search, keyIdOf(keyRef));
    return source?.state === "Destroyed" ? [] : [{ secret, versionId, source }];
  });
  const permissions = moves.flatMap(({ versionId, source }) => [
    ...keyUse(call, target, ["Encrypt"], { arn: secret.arn, versionId }),
    ...keyUse(call, source, ["Decrypt"], { arn: secret.arn, versionId }),
  ]);
  return isMet(call, permissions) ? moves.flatMap((move) => rewrapped(call, move, to) ?? []) : [];
}

interface SealedVersion {
  readonly secret: SecretRecord;
  readonly versionId: VersionId;
}

function rewrapped(
  call: OperationCall,
  { secret: { name, arn }, versionId }: SealedVersion,
  to: SealedMaterial,
): RewrappedDataKey | undefined {
  const stored = call.deps.group.view.sealedValue(name, versionId);
  if (stored === undefined) return undefined;
  const { sealedDataKey } = stored;
  try {
    const from = openingMaterial(call, keyRefOf(sealedDataKey));
    const sealed = call.keyring.rewrapDataKey({ arn, versionId }, sealedDataKey, { from, to });
    return { versionId, ...sealed, replaces: markOf(sealedDataKey) };
  } catch (cause) {
    if (cause instanceof OpenError) throw refuseCall("decryption_failed", {});
    throw cause;
  }
}
