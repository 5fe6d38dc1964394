// A secret that gets another key: the data keys of its versions in use are sealed again under it
// (AWS: UpdateSecret, KmsKeyId). Those with other labels or none stay under the key they have.
import { RefusedError, refuseCall } from "../../contract/errors/errors.ts";
import type { SealedMaterial } from "../../crypto/key-material.ts";
import { OpenError } from "../../crypto/open-error.ts";
import { keyIdOf, markOf, type RewrappedDataKey } from "../../secrets/data-keys.ts";
import {
  currentLabel,
  pendingLabel,
  previousLabel,
  type SecretRecord,
  type VersionId,
} from "../../secrets/secret.ts";
import type { OperationCall } from "../operation-call.ts";
import { defaultKey, findKey, keySearch, keyWithId } from "./find-key.ts";
import { newestMaterial } from "./key-material-of.ts";
import { openingMaterial, requireUse } from "./key-of-secret.ts";

const movedLabels = [currentLabel, pendingLabel, previousLabel];

/**
 * `choice` is what `requireChoice` gave. Without the right to open what there is, or to seal under
 * the new key, nothing is moved, and only later values use it; so it is with AWS. What was sealed
 * under a key that is destroyed is left alone. Throws `decryption_failed` when a key that is only
 * disabled, or is to be deleted, stands in the way.
 */
export function movedDataKeys(
  call: OperationCall,
  secret: SecretRecord,
  choice: string,
): readonly RewrappedDataKey[] {
  const search = keySearch(call.parts);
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
  const stored = call.parts.group.view.sealedValue(name, versionId);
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
