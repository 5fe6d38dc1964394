// Reads and decrypts one orphan (an unreplicated write that was retained after a failover). These
// functions assume that orphan-requirements.ts has authorized the call.
import { storedOrphanId } from "./orphan-requirements.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { storedSecretArn } from "../../../base/arn.ts";
import { decryptValue } from "../../../core/services/keys/stored-value.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import type { Orphan } from "../../../generated/record-types.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";

/** Returns the orphan with this ID, or throws `orphan_not_found`. */
export function needOrphan({ deps }: OperationCall, id: string): Orphan {
  const orphan = readRecord(deps.group.view, recordTables.orphan, storedOrphanId(id));
  if (orphan === undefined) throw refuseCall("orphan_not_found", {});
  return orphan;
}

export function kindOf({ binary }: Orphan): "binary" | "string" {
  return binary ? "binary" : "string";
}

/**
 * Returns the orphan's value, which the caller must wipe. Throws `orphan_without_value` if the
 * orphan holds none, and `kms_access_denied` or `decryption_failed` if its key cannot be used.
 */
export function decryptOrphan(call: OperationCall, orphan: Orphan): Plaintext {
  const { arn, versionId, sealedValue, sealedDataKey } = orphan;
  if (versionId === undefined || sealedValue === undefined || sealedDataKey === undefined) {
    throw refuseCall("orphan_without_value", {});
  }
  const context = { arn: storedSecretArn(arn), versionId, kind: kindOf(orphan) };
  return decryptValue(call, context, { sealedValue, sealedDataKey });
}
