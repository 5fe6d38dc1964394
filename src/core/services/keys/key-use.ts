// The permissions that a caller needs on a KMS key to use it for a secret (AWS: User Guide, "Secret
// encryption and decryption"). The default key needs no permission.
import { keyIdOf } from "../../secrets/data-keys.ts";
import type { Key } from "../../../generated/record-types.ts";
import { requireKeyring } from "../deps.ts";
import type { CallerInState, Permission } from "../requirements.ts";
import { findKey, keyResource, keySearch, keyWithId } from "./find-key.ts";

type KmsAction = "Decrypt" | "Encrypt" | "GenerateDataKey";
type Deps = Pick<CallerInState, "deps">;

export interface UsedVersion {
  readonly arn: string;
  /** Absent where only access to the key is validated. */
  readonly versionId?: string | undefined;
}

/** AWS's placeholder for the version ID when only access to the key is validated. */
const validation = "RequestToValidateKeyAccess";

/** Empty for a key that does not exist: using it fails for every caller. */
export function keyUse(
  { deps: { identity, keys } }: Deps,
  key: Key | undefined,
  actions: readonly KmsAction[],
  { arn, versionId = validation }: UsedVersion,
): readonly Permission[] {
  if (key === undefined || key.id === requireKeyring(keys).defaultKeyId) return [];
  const viaService = `secretsmanager.${identity.region}.amazonaws.com`;
  const context = { keyUse: { viaService, secretArn: arn, secretVersionId: versionId } };
  const resource = keyResource(identity, key.id, key);
  return actions.map((action) => ({ action: `kms:${action}`, resource, context }));
}

/** The key that a secret or request chooses; undefined if `kmsKeyId` is empty or names no key. */
export function chosenKey({ deps }: Deps, kmsKeyId = ""): Key | undefined {
  return kmsKeyId === "" ? undefined : findKey(keySearch(deps), kmsKeyId);
}

export function toEncrypt(
  call: Deps,
  kmsKeyId: string | undefined,
  version: UsedVersion,
): readonly Permission[] {
  return keyUse(call, chosenKey(call, kmsKeyId), ["GenerateDataKey", "Decrypt"], version);
}

/** `keyRef`: the key material that encrypts the value. */
export function toDecrypt(
  call: Deps,
  keyRef: string | undefined,
  version: UsedVersion,
): readonly Permission[] {
  if (keyRef === undefined || requireKeyring(call.deps.keys).isFirst(keyRef)) return [];
  return keyUse(call, keyWithId(keySearch(call.deps), keyIdOf(keyRef)), ["Decrypt"], version);
}
