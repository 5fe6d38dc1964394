// Which operations there are, and what answers each. An operation without an entry is refused as
// not available.
import type { SecretOperationName } from "../../contract/operations.ts";
import type { Handlers } from "../operation-call.ts";
import { cancelRotateSecret, rotateSecret } from "../rotation/rotation.ts";
import { batchGetSecretValue } from "../secrets/batch-get.ts";
import {
  deleteSecret,
  restoreSecret,
  tagResource,
  untagResource,
  updateSecretVersionStage,
} from "../secrets/change-secret.ts";
import { listSecrets, listSecretVersionIds } from "../secrets/list-secrets.ts";
import { describeSecret, getRandomPassword, getSecretValue } from "../secrets/read-secret.ts";
import {
  recreateSecret,
  createSecret,
  putSecretValue,
  updateSecret,
} from "../secrets/write-secret.ts";
import {
  removeRegionsFromReplication,
  replicateSecretToRegions,
  stopReplicationToReplica,
} from "../secrets/replication.ts";
import {
  deleteResourcePolicy,
  getResourcePolicy,
  putResourcePolicy,
  validateResourcePolicy,
} from "../secrets/resource-policy.ts";

export const secretHandlers: Handlers & Required<Pick<Handlers, SecretOperationName>> = {
  BatchGetSecretValue: batchGetSecretValue,
  CancelRotateSecret: cancelRotateSecret,
  CreateSecret: createSecret,
  DeleteResourcePolicy: deleteResourcePolicy,
  DeleteSecret: deleteSecret,
  DescribeSecret: describeSecret,
  GetRandomPassword: getRandomPassword,
  GetResourcePolicy: getResourcePolicy,
  GetSecretValue: getSecretValue,
  ListSecrets: listSecrets,
  ListSecretVersionIds: listSecretVersionIds,
  PutResourcePolicy: putResourcePolicy,
  PutSecretValue: putSecretValue,
  RecreateSecret: recreateSecret,
  RemoveRegionsFromReplication: removeRegionsFromReplication,
  ReplicateSecretToRegions: replicateSecretToRegions,
  RestoreSecret: restoreSecret,
  RotateSecret: rotateSecret,
  StopReplicationToReplica: stopReplicationToReplica,
  TagResource: tagResource,
  UntagResource: untagResource,
  UpdateSecret: updateSecret,
  UpdateSecretVersionStage: updateSecretVersionStage,
  ValidateResourcePolicy: validateResourcePolicy,
};
