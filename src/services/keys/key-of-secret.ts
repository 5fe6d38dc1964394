// How secrets use keys. Every encryption and decryption looks up the key, authorizes the caller as
// AWS does (AWS: User Guide, "Secret encryption and decryption") and checks the key's state;
// nothing is cached. Any caller who may use a secret may use the default key.
import type { KeyUseFacts } from "../../access/access-facts.ts";
import type { RegionIdentity, SecretArn } from "../../base/arn.ts";
import { refuseCall, type RefusalFacts, RefusedError } from "../../contract/errors/errors.ts";
import type { SealedMaterial } from "../../crypto/key-material.ts";
import { OpenError } from "../../crypto/open-error.ts";
import type { Key } from "../../generated/record-types.ts";
import { mayDo } from "../../keys/key-states.ts";
import { keyIdOf, markOf, type RewrappedDataKey } from "../../secrets/data-keys.ts";
import {
  currentLabel,
  pendingLabel,
  type SecretRecord,
  type VersionId,
  previousLabel,
} from "../../secrets/secret.ts";
import type { Resource } from "../authorization/authorization.ts";
import { noSuchKey } from "./change-key.ts";
import { defaultKey, findKey, keyResource, keySearch, keyWithId } from "./find-key.ts";
import { defaultMaterial, decryptingMaterial, newestMaterial } from "./key-material-of.ts";
import { requesterOf, type OperationCall } from "../operation-call.ts";

/** The version that a key is used for. */
export interface KeyUse {
  readonly arn: SecretArn;
  readonly versionId: VersionId;
}

type KmsAction = "Decrypt" | "Encrypt" | "GenerateDataKey";

/** AWS's placeholder for the version when it only validates access to a key. */
export const validation = "RequestToValidateKeyAccess";

/**
 * Checks that the caller may use the key that a request chooses, and returns the choice to store:
 * the empty string for the default key, by any name. Throws `kms_key_not_found`,
 * `kms_key_elsewhere`, `kms_access_denied` and `encryption_failed`.
 */
export function requireChoice(call: OperationCall, kmsKeyId: string, arn: SecretArn): string {
  if (kmsKeyId === "") return "";
  const search = keySearch(call.deps);
  const key = findKey(search, kmsKeyId);
  if (key === undefined) throw noSuchKey(search, kmsKeyId);
  if (key.id === call.keyring.defaultKeyId) return "";
  requireUse(call, key, { actions: ["GenerateDataKey", "Decrypt"], arn, versionId: validation });
  if (!mayDo(key, "use")) throw refuseCall("encryption_failed", {});
  return kmsKeyId;
}

/**
 * The material that encrypts a secret's next value; undefined for the initial default key. Throws
 * `kms_access_denied`, and `encryption_failed` for a key that is not enabled or is gone.
 */
export function sealingMaterial(
  call: OperationCall,
  kmsKeyId: string | undefined,
  use: KeyUse,
): SealedMaterial | undefined {
  const search = keySearch(call.deps);
  if (kmsKeyId === undefined || kmsKeyId === "") return defaultMaterial(search, call.keyring);
  const key = findKey(search, kmsKeyId);
  if (key === undefined) throw refuseCall("encryption_failed", {});
  requireUse(call, key, { actions: ["GenerateDataKey", "Decrypt"], ...use });
  return newestMaterial(key);
}

/**
 * The material that decrypts a value under `keyRef`; undefined for the initial default key. Throws
 * `kms_access_denied`, and `decryption_failed` for a key that is not enabled or is gone.
 */
export function openingMaterial(
  call: OperationCall,
  keyRef: string,
  use: KeyUse,
): SealedMaterial | undefined {
  const { keyring, deps } = call;
  if (keyring.isFirst(keyRef)) return undefined;
  const search = keySearch(deps);
  const key = keyWithId(search, keyIdOf(keyRef));
  if (key !== undefined) requireUse(call, key, { actions: ["Decrypt"], ...use });
  return decryptingMaterial(search, keyring, keyRef);
}

/**
 * Replication re-encrypts values under another key, so as in AWS the caller must be allowed to
 * decrypt them, including future values under the secret's chosen key. Throws `kms_access_denied`.
 */
export function requireOpening(call: OperationCall, secret: SecretRecord): void {
  const { arn, versions, kmsKeyId = "" } = secret;
  const search = keySearch(call.deps);
  const chosen = kmsKeyId === "" ? undefined : findKey(search, kmsKeyId);
  const isInUse = [...versions.values()].some(({ keyRef }) => keyIdOf(keyRef) === chosen?.id);
  if (chosen !== undefined && !isInUse) {
    requireUse(call, chosen, { actions: ["Decrypt"], arn, versionId: validation });
  }
  for (const [versionId, { keyRef }] of versions) {
    const key = keyWithId(search, keyIdOf(keyRef));
    if (key !== undefined) requireUse(call, key, { actions: ["Decrypt"], arn, versionId });
  }
}

/** The labels whose versions a rotation copies fields from: a pending version becomes current. */
export const rotatedLabels: readonly string[] = [currentLabel, pendingLabel];

/**
 * The versions among `versionIds` that are under another key than the secret's chosen one. A
 * rotation would copy their other fields to the chosen key.
 */
export function versionsUnderOtherKeys(
  { deps }: Pick<OperationCall, "deps">,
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

/**
 * A caller who leads a rotation to copy a value from one key to another must be able to decrypt
 * that value. `secret` is as the request would leave it. Throws `kms_access_denied`.
 */
export function requireRotatable(
  call: OperationCall,
  secret: SecretRecord,
  versionIds?: readonly VersionId[],
): void {
  for (const { versionId, key } of versionsUnderOtherKeys(call, secret, versionIds)) {
    requireUse(call, key, { actions: ["Decrypt"], arn: secret.arn, versionId });
  }
}

export interface KeyRequest extends Omit<KeyUse, "versionId"> {
  readonly actions: readonly KmsAction[];
  readonly versionId: string;
}

/** Throws `kms_access_denied`. */
function requireUse(call: OperationCall, key: Key, request: KeyRequest): void {
  const { deps, caller } = call;
  for (const { action, resource, context } of useQuestions(call, key, request)) {
    const refusal = deps.authorize(requesterOf(caller, context), action, resource);
    if (refusal === undefined) continue;
    const { decision } = refusal.facts as RefusalFacts["access_denied"];
    throw refuseCall("kms_access_denied", { decision });
  }
}

/** An authorization request, as AWS makes it to KMS. */
export interface UseQuestion {
  readonly action: string;
  readonly resource: Resource;
  readonly context: { readonly keyUse: KeyUseFacts };
}

/** None for the default key. */
export function useQuestions(
  { deps: { identity }, keyring }: OperationCall,
  key: Key,
  request: KeyRequest,
): readonly UseQuestion[] {
  if (key.id === keyring.defaultKeyId) return [];
  const context = { keyUse: keyUseOf(identity, request) };
  const resource = keyResource(identity, key.id, key);
  return request.actions.map((action) => ({ action: `kms:${action}`, resource, context }));
}

function keyUseOf({ region }: RegionIdentity, { arn, versionId }: KeyRequest): KeyUseFacts {
  return {
    viaService: `secretsmanager.${region}.amazonaws.com`,
    secretArn: arn,
    secretVersionId: versionId,
  };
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
  try {
    return [...new Set(versionIds)].flatMap((versionId) => {
      const keyRef = secret.versions.get(versionId)?.keyRef;
      if (keyRef === undefined || keyIdOf(keyRef) === target.id) return [];
      const isLost = keyWithId(search, keyIdOf(keyRef))?.state === "Destroyed";
      if (isLost) return [];
      const { arn } = secret;
      requireUse(call, target, { actions: ["Encrypt"], arn, versionId });
      return rewrapped(call, { secret, versionId, keyRef }, to) ?? [];
    });
  } catch (error) {
    const isDenied = error instanceof RefusedError && error.refusal.code === "kms_access_denied";
    if (isDenied) return [];
    throw error;
  }
}

interface SealedVersion {
  readonly secret: SecretRecord;
  readonly versionId: VersionId;
  readonly keyRef: string;
}

function rewrapped(
  call: OperationCall,
  { secret: { name, arn }, versionId, keyRef }: SealedVersion,
  to: SealedMaterial,
): RewrappedDataKey | undefined {
  const from = openingMaterial(call, keyRef, { arn, versionId });
  const stored = call.deps.group.view.sealedValue(name, versionId);
  if (stored === undefined) return undefined;
  const { sealedDataKey } = stored;
  try {
    const sealed = call.keyring.rewrapDataKey({ arn, versionId }, sealedDataKey, { from, to });
    return { versionId, ...sealed, replaces: markOf(sealedDataKey) };
  } catch (cause) {
    if (cause instanceof OpenError) throw refuseCall("decryption_failed", {});
    throw cause;
  }
}
