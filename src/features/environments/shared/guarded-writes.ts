// Lists the operations that can stop an environment, and expresses their requests as batches. Only
// a batch has a dry run, so this is how a client gets the effect of a single write.
import { definitionTag } from "../../../contract/environment-definition.ts";
import type { Change } from "./read-definitions.ts";
import type { GuardedMethod, GuardedRequest } from "../../../contract/api-client.ts";
import { secretNameIn } from "../../../base/arn.ts";

type Version = NonNullable<Change["versions"]>[number];

const equivalents: {
  readonly [Method in GuardedMethod]: (request: GuardedRequest<Method>) => readonly Change[];
} = {
  changeSecrets: ({ changes = [] }) => changes,
  createSecret: ({ name, kmsKeyId, tags, ...value }) => [
    { name, action: "create", kmsKeyId, tags, versions: versionsIn(value) },
  ],
  putSecretValue: ({ secretId, ...value }) => change(secretId, { versions: versionsIn(value) }),
  updateSecret: ({ secretId, kmsKeyId, ...value }) => {
    const versions = versionsIn(value);
    return (kmsKeyId ?? versions) === undefined ? [] : change(secretId, { kmsKeyId, versions });
  },
  updateSecretVersionStage: ({ secretId, versionStage: label, moveToVersionId: versionId }) =>
    change(secretId, { labels: [{ label, versionId }] }),
  deleteSecret: ({ secretId, recoveryWindowInDays, forceDeleteWithoutRecovery }) =>
    change(secretId, { action: "delete", recoveryWindowInDays, forceDeleteWithoutRecovery }),
  restoreSecret: ({ secretId }) => change(secretId, { restore: true }),
  tagResource: ({ secretId, tags }) =>
    tags.some(({ key }) => key === definitionTag) ? change(secretId, { tags }) : [],
  untagResource: ({ secretId, tagKeys }) =>
    tagKeys.includes(definitionTag) ? change(secretId, { removeTagKeys: tagKeys }) : [],
  // A proposal and an adoption report their own effect, and a leased secret sets no variable.
  approveProposal: () => [],
  adoptOrphan: () => [],
  createLeasedSecret: () => [],
  // No batch can express these writes, so only the server's rejection tells their effect.
  recreateSecret: () => [],
  rotateSecret: () => [],
  removeRegionsFromReplication: () => [],
  scheduleKeyDeletion: () => [],
  createAlias: () => [],
  updateAlias: () => [],
  deleteAlias: () => [],
  tagKey: () => [],
  untagKey: () => [],
};

export function isGuardedMethod(method: string): method is GuardedMethod {
  return Object.hasOwn(equivalents, method);
}

/**
 * Returns a batch with the same effect on environments as the request. The list is empty if no dry
 * run is needed or possible. The server still checks the write itself if it has `rejectBreaks`.
 */
export function toEquivalentBatch<Method extends GuardedMethod>(
  method: Method,
  request: GuardedRequest<Method>,
): readonly Change[] {
  return equivalents[method](request);
}

function change(secretId: string, fields: Partial<Change>): readonly Change[] {
  return [{ name: secretNameIn(secretId), action: "update", ...fields }];
}

function versionsIn({ secretString, secretBinary, versionStages }: Version): Change["versions"] {
  const hasValue = (secretString ?? secretBinary) !== undefined;
  return hasValue ? [{ secretString, secretBinary, versionStages }] : undefined;
}
