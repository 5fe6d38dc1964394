// Says what a leased login takes from its superuser's secret, so that the protection of an
// environment can judge a write without asking the database for a login.
import { secretNameIn } from "../../base/arn.ts";
import { textOf } from "../../base/bytes.ts";
import { jsonFields } from "../../base/json-object.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { requireSealedValue } from "../../core/services/keys/stored-value.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { openStored } from "../../core/services/secrets/read-secret.ts";
import { definitionOf } from "./lease-definition.ts";

/** A login copies these keys from the superuser's secret. Throws `decryption_failed`. */
export function listAbsentKeys(
  call: OperationCall,
  leased: SecretRecord,
): readonly string[] | undefined {
  const { view } = call.deps.group;
  const { masterarn, database } = definitionOf(call.deps, leased);
  const secret = view.secret(secretNameIn(masterarn));
  const versionId = secret?.labels.get(currentLabel);
  if (secret?.arn !== masterarn || secret.deletion || versionId === undefined) return undefined;
  const stored = requireSealedValue(view, secret, versionId);
  using plaintext = openStored(call, { secret, versionId, stored });
  const text = textOf(plaintext.reveal());
  const fields = text === undefined ? undefined : jsonFields(text);
  const copied = database === undefined ? ["ssl", "sslrootcert", "dbname"] : ["ssl", "sslrootcert"];
  return copied.filter((key) => fields?.has(key) === false);
}
