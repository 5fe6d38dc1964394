// The permissions for operations on an orphan (an unreplicated write, retained after failover). Its
// value is protected by its secret's current tags and policy, and also by the retained ones,
// because the failover may have lost a Deny together with the value.
import { storedSecretArn } from "../../../base/arn.ts";
import type { OperationName } from "../../../contract/operations.ts";
import { keyRefOf } from "../../../core/crypto/sealed-blob.ts";
import type { Orphan } from "../../../generated/record-types.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import { isReplica } from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { decodeSecret } from "../../../core/storage/codecs/row-codec.ts";
import type { Resource } from "../../../core/services/authorization/resource.ts";
import { toDecrypt, toEncrypt } from "../../../core/services/keys/key-use.ts";
import {
  own,
  type Permission,
  type Requirement,
  type Requirements,
  type Scope,
  isMet,
} from "../../../core/services/requirements.ts";
import { requireOwner } from "../../../core/services/managed/ownership.ts";
import { contentsOf } from "../../../core/services/all-records.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { requireStoredValue } from "../../../core/secrets/owning-service.ts";
import { isEmptied } from "../../../core/secrets/commands/delete-secret.ts";

const { orphan: table } = recordTables;

/** An ID is stored with seven words. The last is empty for settings, and is not shown. */
export function storedOrphanId(id: string): string {
  return id.split(" ").length === 6 ? `${id} ` : id;
}

/** Requires another operation's action on the orphan's secret: current, then as retained. */
type OnSecret = (operation: OperationName, context?: Scope["context"]) => readonly Permission[];

/** Requires the operation's action on `*` and on the secret, then whatever `further` yields. */
function onOrphan(
  further: (scope: Scope, orphan: Orphan, onSecret: OnSecret) => Iterable<Permission>,
): Requirements<"DiscardOrphan", Promise<Iterable<Requirement>>> {
  return async (scope, { id, prefixes = [] }) => {
    // The handler requires the rest for each orphan that it finds.
    if (id === undefined && prefixes.length > 0) {
      return [own(scope), own({ operation: "ListOrphans", context: {} })];
    }
    const orphan = id === undefined ? undefined : scope.records.get(table, storedOrphanId(id));
    if (orphan === undefined) return [own(scope)];
    const all = await secretsOfOrphan(scope.deps.group.view, orphan);
    // Retained settings must not keep everyone from discarding them.
    const isRemoved = scope.operation === "DiscardOrphan" && orphan.settings !== undefined;
    const resources = isRemoved ? all.slice(0, 1) : all;
    return (function* () {
      yield own(scope);
      for (const resource of resources) yield own(scope, resource);
      yield* further(scope, orphan, (operation, context = {}) =>
        resources.map((resource) => own({ operation, context }, resource)),
      );
    })();
  };
}

function toDecryptOrphan(
  scope: Scope,
  { arn, versionId, sealedDataKey }: Orphan,
): readonly Permission[] {
  return toDecrypt(scope, sealedDataKey && keyRefOf(sealedDataKey), { arn, versionId });
}

export const orphanRequirements = {
  GetOrphan: onOrphan(function* (scope, orphan, onSecret) {
    yield* onSecret("GetSecretValue", { versionId: orphan.versionId });
    if (orphan.settings === undefined) yield* toDecryptOrphan(scope, orphan);
    else yield* onSecret("DescribeSecret");
    if (orphan.settings !== undefined && orphan.policy !== undefined) {
      yield* onSecret("GetResourcePolicy");
    }
  }),
  AdoptOrphan: onOrphan(function* (scope, orphan, onSecret) {
    yield* onSecret("PutSecretValue");
    const secret = scope.deps.group.view.secret(orphan.name);
    const reading = onSecret("GetSecretValue", { versionId: orphan.versionId });
    if (secret === undefined || isEmptied(secret)) {
      // The value moves to a new ARN, which a Deny on the former one does not match.
      yield* [...reading, ...toDecryptOrphan(scope, orphan)];
      return;
    }
    // A caller that could read the value after adoption must also pass the retained settings.
    if (isMet(scope, reading.slice(0, 1))) yield* reading.slice(1);
    // Only another secret's orphan needs more. A managed secret's own orphan is a value that its
    // service wrote, so an operator may restore it.
    if (secret.arn !== orphan.arn) {
      // The value moves to a different secret, whose readers gain access to it.
      yield* reading;
      const target = { named: secret.name, arn: secret.arn, secret };
      yield own({ operation: "PutSecretValue", context: {} }, target);
      requireOwner(scope, secret);
      requireStoredValue(secret);
    }
    // Writing through a replica requires the permission to make this region the primary.
    if (isReplica(secret)) yield own({ operation: "FailOver", context: {} });
    yield* toDecryptOrphan(scope, orphan);
    yield* toEncrypt(scope, secret.kmsKeyId, { ...orphan, arn: secret.arn });
  }),
  // Retained settings protect the orphaned values, so discarding them removes that protection.
  DiscardOrphan: onOrphan((_scope, { settings }, onSecret) =>
    settings === undefined
      ? onSecret("PutSecretValue")
      : [...onSecret("DeleteResourcePolicy"), ...onSecret("UntagResource")],
  ),
};

/** The resources to authorize: the current secret, and the secret with its retained settings. */
async function secretsOfOrphan(
  view: QueryView,
  { name, arn }: Pick<Orphan, "name" | "arn">,
): Promise<readonly Resource[]> {
  const resource = { named: name, arn: storedSecretArn(arn) };
  const { settings, policy } = (await lastSettings(view, { name, arn })) ?? {};
  const secret = view.secret(name);
  const kept = settings && decodeSecret(settings);
  const retained = kept === undefined ? [] : [{ ...resource, secret: kept, keptPolicy: policy }];
  if (secret?.arn === resource.arn && !wasOverwritten(kept, secret)) {
    return [{ ...resource, secret }, ...retained];
  }
  return retained.length === 0 ? [resource] : retained;
}

/** Whether another secret's replica has overwritten a promoted replica. Both have the same ARN. */
function wasOverwritten(kept: SecretRecord | undefined, { placement }: SecretRecord): boolean {
  const before = kept?.placement;
  return before?.copies.length === 0 && before.family !== placement?.family;
}

/** The most recently retained settings of a secret. */
async function lastSettings(
  view: QueryView,
  { name, arn }: Pick<Orphan, "name" | "arn">,
): Promise<Orphan | undefined> {
  let last: Orphan | undefined;
  for await (const [orphan] of contentsOf(view, table, `${name} `)) {
    const isMeant = orphan.settings !== undefined && orphan.arn === arn;
    if (isMeant && orphan.keptAt >= (last?.keptAt ?? 0)) last = orphan;
  }
  return last;
}
