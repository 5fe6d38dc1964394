// A new value of a secret, sealed under the key that was chosen for it.
import type { NewVersion, SecretRecord, VersionId } from "../../secrets/secret.ts";
import type { OperationCall } from "../operation-call.ts";
import { sealVersion, type RequestValue } from "./request-value.ts";
import { sealingMaterial } from "../keys/key-of-secret.ts";

export interface NewValueHome extends Pick<SecretRecord, "name" | "arn" | "kmsKeyId"> {
  readonly versionId: VersionId;
}

/** Throws `kms_access_denied` and `encryption_failed`. */
export function sealFor(
  call: OperationCall,
  { name, arn, kmsKeyId, versionId }: NewValueHome,
  value: Pick<RequestValue, "kind" | "plaintext">,
): NewVersion {
  const under = sealingMaterial(call, kmsKeyId, { arn, versionId });
  return sealVersion(call.keyring, { name, arn, versionId, under }, value);
}
