// Says which keys a leased login will lack, so that a reference to one can be rejected in advance.
import { secretNameIn } from "../../base/arn.ts";
import { textOf } from "../../base/bytes.ts";
import { jsonFields } from "../../base/json-object.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { requireSealedValue } from "../../core/services/keys/stored-value.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { openStored } from "../../core/services/secrets/read-secret.ts";
import { definitionOf } from "./lease-definition.ts";

/** A login copies these keys from the superuser's secret. Throws `decryption_failed`. */
export function listAbsentKeys(call: OperationCall, leased: SecretRecord): readonly string[] {
  const { view } = call.deps.group;
  const { masterarn, database } = definitionOf(call.deps, leased);
  const secret = view.secret(secretNameIn(masterarn));
  const versionId = secret?.labels.get(currentLabel);
  // Without the superuser's secret there is no login at all, whichever keys a reference names.
  if (secret === undefined || versionId === undefined) return [];
  const stored = requireSealedValue(view, secret, versionId);
  using plaintext = openStored(call, { secret, versionId, stored });
  const text = textOf(plaintext.reveal());
  const fields = text === undefined ? undefined : jsonFields(text);
  const copied = database === undefined ? ["ssl", "sslrootcert", "dbname"] : ["ssl", "sslrootcert"];
  return copied.filter((key) => fields?.has(key) === false);
}
