// What the policies of keys would be asked of an operation on a secret, for whoever wants to know
// beforehand. The operations ask the same as they go (key-of-secret.ts).
import type { SecretArn } from "../../base/arn.ts";
import { keyIdOf } from "../../secrets/data-keys.ts";
import { currentLabel, type SecretRecord, type VersionId } from "../../secrets/secret.ts";
import type { OperationCall } from "../operation-call.ts";
import { findKey, keySearch, keyWithId } from "./find-key.ts";
import { useQuestions, validation, type UseQuestion } from "./key-of-secret.ts";

/** A secret as an operation finds it, if it does. */
export interface SupposedUse {
  readonly arn: SecretArn;
  readonly secret: SecretRecord | undefined;
  /** The key that the request chooses. */
  readonly kmsKeyId: string | undefined;
}

const sealing: ReadonlySet<string> = new Set(
  ["CreateSecret", "PutSecretValue", "UpdateSecret"].map((name) => `secretsmanager:${name}`),
);

/** An operation that may bring a value is taken to bring one. None for the default key. */
export function questionsOfOperation(
  call: OperationCall,
  action: string,
  use: SupposedUse,
): readonly UseQuestion[] {
  if (sealing.has(action)) return questionsOfSealing(call, use);
  const { secret } = use;
  if (secret === undefined) return [];
  const current = secret.labels.get(currentLabel);
  if (action === "secretsmanager:ReplicateSecretToRegions") {
    return [...secret.versions.keys()].flatMap((id) => questionsOfOpening(call, secret, id));
  }
  const isRead = action === "secretsmanager:GetSecretValue" && current !== undefined;
  return isRead ? questionsOfOpening(call, secret, current) : [];
}

function questionsOfSealing(
  call: OperationCall,
  { arn, secret, kmsKeyId = secret?.kmsKeyId ?? "" }: SupposedUse,
): readonly UseQuestion[] {
  const key = kmsKeyId === "" ? undefined : findKey(keySearch(call.deps), kmsKeyId);
  const actions = ["GenerateDataKey", "Decrypt"] as const;
  return key === undefined ? [] : useQuestions(call, key, { actions, arn, versionId: validation });
}

function questionsOfOpening(
  call: OperationCall,
  { arn, versions }: SecretRecord,
  versionId: VersionId,
): readonly UseQuestion[] {
  const keyRef = versions.get(versionId)?.keyRef;
  const key = keyRef === undefined ? undefined : keyWithId(keySearch(call.deps), keyIdOf(keyRef));
  const actions = ["Decrypt"] as const;
  return key === undefined ? [] : useQuestions(call, key, { actions, arn, versionId });
}
