// Who may use a key for their own data, and who may grant that.
import type { DirectUseAttributes } from "../../core/access/access-attributes.ts";
import type { EncryptionContext } from "../../contract/encryption-context.ts";
import type { OperationOf } from "../../contract/operations.ts";
import { keyArn } from "../../core/keys/key-name.ts";
import { holderName } from "../../core/services/access/holder-names.ts";
import type { Resource } from "../../core/services/authorization/resource.ts";
import { findKey, keyResource, keySearch } from "../../core/services/keys/find-key.ts";
import {
  onRegion,
  own,
  type PartialRequest,
  type Permission,
  type Requirement,
  type RequirementTable,
  type Scope,
} from "../../core/services/requirements.ts";
import { servedRetiredRegions } from "../../core/services/authorization/retired-regions.ts";
import { identityHomeId, recordTables } from "../../core/storage/codecs/record-tables.ts";
import { lookUpKey } from "./key-cache.ts";
import { parseCiphertext, parseContext } from "./request-parts.ts";

/**
 * A Decrypt over gRPC may name neither a key nor a region. So that it goes on working in a standby,
 * a policy may also name the key by its ARN in the region that this one stands in for.
 */
function resourceOf({ deps, records }: Scope, named: string): Resource {
  const key = lookUpKey(deps, named)?.key;
  const resource = keyResource(deps.identity, named, key);
  const lost = deps.access.known.standsInFor();
  if (key === undefined || lost.length === 0) return resource;
  const home = records.get(recordTables.identityHome, identityHomeId);
  // During a takeover, `before` is the region that managed the identities until then.
  const source = home?.before ?? home?.region;
  const region = servedRetiredRegions(records)[0]?.region ?? lost.find((each) => each === source);
  return { ...resource, otherArn: region && keyArn({ ...deps.identity, region }, key.id) };
}

/** `keyId` is the request's own name for the key, which `kms:RequestAlias` reads. */
function toUse(
  scope: Scope,
  resource: Resource | undefined,
  keyId: string | undefined,
  directUse: DirectUseAttributes,
): Permission {
  return own({ operation: scope.operation, context: { keyId, directUse } }, resource);
}

function toEncrypt(
  scope: Scope,
  request: { readonly keyId?: string; readonly encryptionContext?: EncryptionContext },
): readonly Permission[] {
  const { keyId } = request;
  const context = parseContext(request.encryptionContext);
  return [
    toUse(scope, keyId === undefined ? undefined : resourceOf(scope, keyId), keyId, { context }),
  ];
}

/**
 * The ciphertext decides. Only a dry run or a simulation may lack one, and name the key instead.
 */
function sourceOf(
  scope: Scope,
  ciphertext: Uint8Array | undefined,
  keyId: string | undefined,
): Resource | undefined {
  const named = ciphertext ? keyArn(scope.deps.identity, parseCiphertext(ciphertext).keyId) : keyId;
  return named === undefined ? undefined : resourceOf(scope, named);
}

function toDecrypt(scope: Scope, request: PartialRequest<"Decrypt">): readonly Permission[] {
  const { ciphertextBlob, keyId } = request;
  const context = parseContext(request.encryptionContext);
  return [toUse(scope, sourceOf(scope, ciphertextBlob, keyId), keyId, { context })];
}

function toReEncrypt(scope: Scope, request: PartialRequest<"ReEncrypt">): readonly Permission[] {
  const { ciphertextBlob, sourceKeyId, destinationKeyId } = request;
  const before = parseContext(request.sourceEncryptionContext);
  const after = parseContext(request.destinationEncryptionContext);
  const source = sourceOf(scope, ciphertextBlob, sourceKeyId);
  const destination =
    destinationKeyId === undefined ? undefined : resourceOf(scope, destinationKeyId);
  const isOnSameKey = source?.arn === destination?.arn;
  const from = toUse(scope, source, sourceKeyId, { context: before, isOnSameKey });
  if (destination === undefined) return [from];
  const to = toUse(scope, destination, destinationKeyId, { context: after, isOnSameKey });
  return [from, { ...to, action: "kms:ReEncryptTo" }];
}

/**
 * Reads through the plan's records, so that a change of the key's policy makes the plan start over.
 */
function onKey(scope: Scope, { keyId }: { readonly keyId?: string }): readonly Permission[] {
  if (keyId === undefined) return [own(scope)];
  const key = findKey({ ...keySearch(scope.deps), records: scope.records }, keyId);
  return [own(scope, keyResource(scope.deps.identity, keyId, key))];
}

function* toGrant(scope: Scope, request: PartialRequest<"PutKeyGrant">): Generator<Requirement> {
  yield* onKey(scope, request);
  if (request.holder !== undefined) yield { grantsAccessTo: holderName(scope, request.holder) };
}

export const encryptionRequirements: RequirementTable<OperationOf<"Encryption"> | "NoteKeyUse"> = {
  Encrypt: toEncrypt,
  Decrypt: toDecrypt,
  ReEncrypt: toReEncrypt,
  GenerateDataKey: toEncrypt,
  GenerateDataKeyWithoutPlaintext: toEncrypt,
  GenerateRandom: onRegion,
  DescribeKeyUse: onKey,
  PutKeyGrant: toGrant,
  DeleteKeyGrant: onKey,
  NoteKeyUse: onRegion,
};
