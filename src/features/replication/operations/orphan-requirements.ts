// Defines who may read, adopt or discard an orphan, which is an unreplicated write that was
// retained after a failover. A caller who is denied a secret is also denied its orphans.
//
// An orphan holds either a value or a secret's settings, such as its tags and resource policy. The
// second kind is called a settings orphan. To adopt an orphaned value is to store it in the secret.
//
// A failover can lose a Deny together with the value that it protects. For example, Dana denies Lee
// access to `shop/prod/db` and then changes the password, and both writes are lost. The present
// policy still allows Lee, but he must not see the orphaned password. So an action is authorized
// twice: under the secret's present tags and policy, and under the "retained" tags and policy,
// which are stored in the secret's settings orphan.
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

/**
 * Converts an ID that a client sends to its stored form, which has seven parts separated by spaces.
 * The last part is the version ID. A settings orphan has none, so its stored ID ends in a space,
 * which ListOrphans trims.
 */
export function storedOrphanId(id: string): string {
  return id.split(" ").length === 6 ? `${id} ` : id;
}

/**
 * Returns the permissions that `operation`, such as GetSecretValue, needs on the orphan's secret.
 * If the list has two permissions, the first is checked under the secret's present settings, and
 * the second under its retained settings.
 */
type OnSecret = (operation: OperationName, context?: Scope["context"]) => readonly Permission[];

/** Requires the operation's action on `*` and on the secret, then whatever `further` yields. */
function onOrphan(
  further: (scope: Scope, orphan: Orphan, onSecret: OnSecret) => Iterable<Permission>,
): Requirements<"DiscardOrphan", Promise<Iterable<Requirement>>> {
  return async (scope, { id, prefixes = [] }) => {
    // For a request with prefixes, the handler authorizes each orphan that it selects.
    if (id === undefined && prefixes.length > 0) {
      return [own(scope), own({ operation: "ListOrphans", context: {} })];
    }
    const orphan = id === undefined ? undefined : scope.records.get(table, storedOrphanId(id));
    if (orphan === undefined) return [own(scope)];
    const all = await findResources(scope.deps.group.view, orphan);
    // While the secret exists, only its present settings decide who may discard a settings orphan.
    // If the retained policy applied too, a policy that denies everyone would block its own
    // removal.
    const discardsSettings = scope.operation === "DiscardOrphan" && orphan.settings !== undefined;
    const resources = discardsSettings ? all.slice(0, 1) : all;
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

function* toGet(scope: Scope, orphan: Orphan, onSecret: OnSecret): Iterable<Permission> {
  yield* onSecret("GetSecretValue", { versionId: orphan.versionId });
  if (orphan.settings === undefined) {
    yield* toDecryptOrphan(scope, orphan);
    return;
  }
  yield* onSecret("DescribeSecret");
  if (orphan.policy !== undefined) yield* onSecret("GetResourcePolicy");
}

function* toAdopt(scope: Scope, orphan: Orphan, onSecret: OnSecret): Iterable<Permission> {
  yield* onSecret("PutSecretValue");
  const secret = scope.deps.group.view.secret(orphan.name);
  const reading = onSecret("GetSecretValue", { versionId: orphan.versionId });
  if (secret === undefined || isEmptied(secret)) {
    // The adoption creates a secret with a new ARN, which a Deny on the former ARN does not match.
    // The caller must therefore be allowed to read the value where it is now.
    yield* [...reading, ...toDecryptOrphan(scope, orphan)];
    return;
  }

  // A caller who may read the present secret will see the adopted value, so the retained settings
  // must allow that caller to read too. A caller who may only write learns nothing.
  const readingPresent = reading.slice(0, 1);
  const readingRetained = reading.slice(1);
  if (isMet(scope, readingPresent)) yield* readingRetained;

  if (secret.arn !== orphan.arn) {
    // Another secret has the name now, and its readers will gain access to the value. The caller
    // needs the same permissions as for copying the value manually.
    yield* reading;
    const target = { named: secret.name, arn: secret.arn, secret };
    yield own({ operation: "PutSecretValue", context: {} }, target);
    // Only the managing service may put a foreign value into a managed secret. The secret's own
    // orphans need no such check, because that service wrote them.
    requireOwner(scope, secret);
    requireStoredValue(secret);
  }
  // Writing through a replica requires the permission to make this region the primary.
  if (isReplica(secret)) yield own({ operation: "FailOver", context: {} });
  yield* toDecryptOrphan(scope, orphan);
  yield* toEncrypt(scope, secret.kmsKeyId, { ...orphan, arn: secret.arn });
}

function toDiscard(_scope: Scope, orphan: Orphan, onSecret: OnSecret): Iterable<Permission> {
  if (orphan.settings === undefined) return onSecret("PutSecretValue");
  // Discarding a settings orphan removes the policy and tags that protect the orphaned values.
  return [...onSecret("DeleteResourcePolicy"), ...onSecret("UntagResource")];
}

export const orphanRequirements = {
  GetOrphan: onOrphan(toGet),
  AdoptOrphan: onOrphan(toAdopt),
  DiscardOrphan: onOrphan(toDiscard),
};

/**
 * Returns the resources to authorize: first the orphan's secret as it is now, and then that secret
 * with its retained settings. Either may be missing. If both are, the result is the bare ARN.
 */
async function findResources(
  view: QueryView,
  { name, arn }: Pick<Orphan, "name" | "arn">,
): Promise<readonly Resource[]> {
  const bare = { named: name, arn: storedSecretArn(arn) };
  const { settings, policy } = (await findLastSettings(view, { name, arn })) ?? {};
  const present = view.secret(name);
  const retained = settings && decodeSecret(settings);
  const resources: Resource[] = [];
  if (present?.arn === bare.arn && !wasOverwritten(retained, present)) {
    resources.push({ ...bare, secret: present });
  }
  if (retained !== undefined) resources.push({ ...bare, secret: retained, keptPolicy: policy });
  return resources.length === 0 ? [bare] : resources;
}

/**
 * Tests whether the present secret is a different one, although it has the same ARN. This happens
 * if a replica is promoted to a standalone secret, and a new replica later overwrites it.
 */
function wasOverwritten(retained: SecretRecord | undefined, { placement }: SecretRecord): boolean {
  const before = retained?.placement;
  return before?.copies.length === 0 && before.family !== placement?.family;
}

/** Returns the settings orphan that was retained last for the secret with this ARN. */
async function findLastSettings(
  view: QueryView,
  { name, arn }: Pick<Orphan, "name" | "arn">,
): Promise<Orphan | undefined> {
  let last: Orphan | undefined;
  for await (const [orphan] of contentsOf(view, table, `${name} `)) {
    if (orphan.settings === undefined || orphan.arn !== arn) continue;
    if (last === undefined || orphan.keptAt >= last.keptAt) last = orphan;
  }
  return last;
}
