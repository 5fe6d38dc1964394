// The operations that read one secret, GetSecretValue and DescribeSecret, and GetRandomPassword.
import { textOf } from "../../../base/bytes.ts";
import { refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import { findVersionMark } from "./version-marks.ts";
import { describeSecret as describe } from "../../secrets/queries/describe-secret.ts";
import { defaultPasswordRequest, randomPassword } from "../../secrets/queries/random-password.ts";
import { isMet, own } from "../requirements.ts";
import { lookUpSecret, resourceNamed } from "./find-secret.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { describeRuleReplicas, replicationView } from "./replication.ts";
import { describedMembers, stagesByVersion } from "./secret-view.ts";
import { assert } from "../../../base/assert.ts";
import type { Plaintext } from "../../../base/plaintext.ts";
import { OpenError } from "../../crypto/open-error.ts";
import { chooseVersion, type VersionChoice } from "../../secrets/queries/get-secret-value.ts";
import { decryptValue, requireSealedValue } from "../keys/stored-value.ts";
import type { SealedValue, SecretRecord, VersionId } from "../../secrets/secret.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import { kindOf } from "../extensions.ts";
import { requireStoredValue } from "../../secrets/owning-service.ts";

/** AWS: GetSecretValue. Also throws `decryption_failed` if the stored value does not decrypt. */
export const getSecretValue: Handler<"GetSecretValue"> = async (call, request) => {
  const { secretId, versionId, versionStage: label } = request;
  return readNamed(call, secretId, { versionId, label });
};

/** The value of the secret, or else of the environment, that has this name or ARN. */
export function readNamed(
  call: OperationCall,
  secretId: string,
  choice: VersionChoice,
): ReturnType<typeof readValue> {
  const { secret, environment } = lookUpSecret(call, secretId);
  if (secret !== undefined) return readValue(call, secret, choice);
  const { environments } = call.deps.extensions;
  if (environment && environments) return environments.readAsSecret(call, environment, choice);
  throw notFound(call, secretId);
}

/** Suggests the environment to a caller who may read it and has left out the final slash. */
function notFound(call: OperationCall, secretId: string): RefusedError {
  const { environment, resource } = resourceNamed(call.deps, `${secretId}/`, call.caller.principal);
  const isKnown =
    environment && isMet(call, [own({ operation: "GetSecretValue", context: {} }, resource)]);
  return refuseCall("secret_not_found", isKnown ? { environment: environment.name } : {});
}

/** The stored value, or the one that the secret's kind produces for this caller. */
function readValue(
  call: OperationCall,
  secret: SecretRecord,
  choice: VersionChoice,
): ResponseOf<"GetSecretValue"> | Promise<ResponseOf<"GetSecretValue">> {
  const kind = kindOf(call.deps.extensions.secretKinds, secret);
  if (kind !== undefined) return kind.read(call, secret, choice);
  requireStoredValue(secret);
  return readVersion(call, secret, choice);
}

/** AWS: DescribeSecret. Works on a secret marked for deletion. */
export const describeSecret: Handler<"DescribeSecret"> = async (call, request) => {
  const { secret, environment } = lookUpSecret(call, request.secretId);
  const { environments } = call.deps.extensions;
  if (environment && environments) return environments.describeAsSecret(call, environment);
  if (secret === undefined) throw notFound(call, request.secretId);
  const description = describe(call.deps.accessNotes.shown(secret));
  return {
    ...describedMembers(description),
    versionIdsToStages: stagesByVersion(description),
    ...replicationView(secret),
    ...describeRuleReplicas(secret),
  };
};

/** AWS: GetRandomPassword. Needs neither the replicated state nor the leader. */
export const getRandomPassword: Handler<"GetRandomPassword"> = async (call, request) => {
  const defaults = defaultPasswordRequest;
  const { entropy } = call.deps;
  const outcome = randomPassword(
    {
      length: request.passwordLength ?? defaults.length,
      excludeCharacters: request.excludeCharacters ?? defaults.excludeCharacters,
      excludeNumbers: request.excludeNumbers ?? defaults.excludeNumbers,
      excludePunctuation: request.excludePunctuation ?? defaults.excludePunctuation,
      excludeUppercase: request.excludeUppercase ?? defaults.excludeUppercase,
      excludeLowercase: request.excludeLowercase ?? defaults.excludeLowercase,
      includeSpace: request.includeSpace ?? defaults.includeSpace,
      requireEachIncludedType: request.requireEachIncludedType ?? defaults.requireEachIncludedType,
    },
    (limit) => entropy.below(limit),
  );
  if (!outcome.ok) throw new RefusedError(outcome.refusal);
  using password = outcome.reply;
  return { randomPassword: textOf(password.reveal()) };
};

// One version of a secret with its decrypted value, as GetSecretValue and BatchGetSecretValue
// return it.

/**
 * Synchronous, so that the record and its value come from the same state: pass a record that was
 * read in this event-loop turn. Records the access to the version.
 *
 * Throws `secret_deleted`, `version_not_found`, `label_not_on_version`, `label_not_found`, and
 * `decryption_failed` if the key is unusable or does not decrypt the value.
 */
export function readVersion(
  call: OperationCall,
  secret: SecretRecord,
  choice: VersionChoice,
): ResponseOf<"GetSecretValue"> {
  const chosen = chooseVersion(secret, choice);
  if (!chosen.ok) throw new RefusedError(chosen.refusal);

  const { versionId, version, labels } = chosen.reply;
  const stored = requireSealedValue(call.deps.group.view, secret, versionId);
  using plaintext = openStored(call, { secret, versionId, stored });
  call.deps.accessNotes.note(secret, versionId);
  const { arn, name } = secret;
  const versionStages = labels.length === 0 ? undefined : labels;
  const plain = findVersionMark(call.deps.group.view, secret, versionId);
  const facts = { arn, name, versionId, versionStages, createdDate: version.createdAt };
  const response = plain === undefined ? facts : { ...facts, plain };
  // Return the value as it was written, binary or string. Copy the bytes: `plaintext` is wiped.
  if (stored.kind === "binary") {
    return Object.assign(response, { secretBinary: new Uint8Array(plaintext.reveal()) });
  }
  const secretString = textOf(plaintext.reveal());
  assert(secretString !== undefined, "a string was sealed as UTF-8");
  return Object.assign(response, { secretString });
}

interface StoredVersion {
  readonly secret: SecretRecord;
  readonly versionId: VersionId;
  readonly stored: SealedValue;
}

/** The caller must wipe the plaintext. Throws `decryption_failed`. */
export function openStored(
  call: OperationCall,
  { secret, versionId, stored }: StoredVersion,
): Plaintext {
  try {
    return decryptValue(call, { arn: secret.arn, versionId, kind: stored.kind }, stored);
  } catch (cause) {
    if (!(cause instanceof OpenError)) throw cause;
    throw new RefusedError({ code: "decryption_failed", facts: {} }, { cause });
  }
}
