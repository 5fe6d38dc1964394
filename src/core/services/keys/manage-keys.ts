// The operations that create, describe and list keys, and change their metadata and policies.
import { changeNoted } from "../regions/access-changes.ts";
import { compilePolicy } from "../../access/compiled-policy.ts";
import { decide, type AttachedPolicy } from "../../access/decide.ts";
import { malformedFindings } from "../../access/policy-findings.ts";
import { describePermissiveKey, findPermissiveKeys } from "../../access/policy-lint.ts";
import { parseResourcePolicy } from "../../access/policy-parse.ts";
import { assert } from "../../../base/assert.ts";
import { epochMs } from "../../../base/ids.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import type { Key } from "../../../generated/record-types.ts";
import { keyArn } from "../../keys/key-name.ts";
import { nextRotationAt } from "../../keys/key-states.ts";
import { defaultKeyAlias } from "../../keys/keyring-record.ts";
import { mergeTags } from "../../secrets/tags.ts";
import { effectivePolicies } from "../authorization/effective-policies.ts";
import { evaluationOf } from "../authorization/evaluation.ts";
import { accepted, changeKey, putKey, requireChangeable, newKey, needKey } from "./change-key.ts";
import { defaultKey, keyResource, keySearch } from "./find-key.ts";
import { giveAlias } from "./key-aliases.ts";
import { principalsNamedIn } from "../named-principals.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { openPosition, sealPosition } from "../page-token.ts";
import { completeTags, requireDistinctKeys } from "../request-tags.ts";
import { isWithin } from "../../access/policy-overlap.ts";
import { narrowingOf, putRevocation } from "../regions/revocation-records.ts";
import { recordsOf } from "../all-records.ts";
import { recordTables, identityHomeId } from "../../storage/codecs/record-tables.ts";

const keysMax = 10_000;
const standardPageSize = 100;

/**
 * AWS: CreateKey. With an alias it also performs CreateAlias, for which the caller needs permission
 * too. Throws `policy_malformed`, `too_many_of_keys`, and what CreateAlias throws.
 */
export const createKey: Handler<"CreateKey"> = async (call, request) => {
  const { description = "", policy, aliasName } = request;
  const { deps, keyring } = call;
  if (policy !== undefined) requireWellFormed(policy);
  const tags = mergedTags(call, [], request.tags ?? []);
  await requireRoom(call);

  const { identity } = deps;
  const key = await changeNoted(call, (records) => {
    const createdAt = deps.group.stateTime();
    const setting = { id: deps.entropy.uuid(), createdAt, keyring, identity };
    const created = newKey(records, { description, tags, policy }, setting);
    requireRepairable(call, created);
    const named = aliasName === undefined ? created : giveAlias(records, created, aliasName);
    putKey(records, named, createdAt);
    deps.extensions.applicationKeys?.planCreation({ key: named, records, now: createdAt });
    return named;
  });
  call.subject.key = { arn: keyArn(identity, key.id) };
  return { keyMetadata: keyView(deps, key) };
};

/** AWS: DescribeKey. Unlike AWS, it also describes a destroyed key. */
export const describeKey: Handler<"DescribeKey"> = async (call, { keyId }) => {
  return { keyMetadata: keyView(call.deps, needKey(keySearch(call.deps), keyId)) };
};

/** AWS: ListKeys, extended to return each key's metadata. */
export const listKeys: Handler<"ListKeys"> = async (call, { limit = standardPageSize, marker }) => {
  const { group } = call.deps;

  const listing = { operation: "ListKeys", query: [] } as const;
  // The token was encrypted by this function.
  const after = openPosition(call, listing, marker) as string | undefined;
  const first = defaultKey(keySearch(call.deps));
  const found = await group.view.records({
    table: recordTables.key.name,
    prefix: "",
    after: after === "" ? undefined : after,
    limit: limit + 1,
  });
  const others = found
    .map(({ content }) => recordTables.key.decode(content))
    .filter(({ id }) => id !== first.id);
  const all = after === undefined ? [first, ...others] : others;
  const keys = all.slice(0, limit);
  const last = keys.at(-1);
  const isLast = keys.length === all.length && found.length <= limit;
  const place = last === undefined || last.id === first.id ? "" : last.id;
  return {
    keys: keys.map((key) => keyView(call.deps, key)),
    nextMarker: isLast ? undefined : sealPosition(call, listing, place),
  };
};

/** AWS: UpdateKeyDescription. */
export const updateKeyDescription: Handler<"UpdateKeyDescription"> = async (call, request) => {
  const { keyId, description } = request;
  await changeKey(call, { action: "UpdateKeyDescription", keyId }, ({ key }) => {
    requireChangeable(key, "change");
    return { ...key, description };
  });
  return {};
};

/** AWS KMS: TagResource. */
export const tagKey: Handler<"TagKey"> = async (call, { keyId, tags }) => {
  await changeKey(call, { action: "TagKey", keyId }, ({ key }) => {
    requireChangeable(key, "change");
    return { ...key, tags: mergedTags(call, key.tags, tags) };
  });
  return {};
};

/** AWS KMS: UntagResource. */
export const untagKey: Handler<"UntagKey"> = async (call, { keyId, tagKeys }) => {
  await changeKey(call, { action: "UntagKey", keyId }, ({ key }) => {
    requireChangeable(key, "change");
    return { ...key, tags: key.tags.filter((tag) => !tagKeys.includes(tag.key)) };
  });
  return {};
};

/** AWS: GetKeyPolicy. */
export const getKeyPolicy: Handler<"GetKeyPolicy"> = async (call, { keyId }) => {
  const { policy } = needKey(keySearch(call.deps), keyId);
  return { policy };
};

/** AWS: PutKeyPolicy. Throws `policy_malformed`, also when it would lock the caller out. */
export const putKeyPolicy: Handler<"PutKeyPolicy"> = async (call, { keyId, policy }) => {
  await changeKey(call, { action: "PutKeyPolicy", keyId }, ({ key, records }) => {
    requireChangeable(key, "change");
    requireWellFormed(policy, key.policy);
    const policyPrincipals = principalsNamedIn(records, policy, "resource");
    const changed = { ...key, policy, policyPrincipals };
    requireRepairable(call, changed);
    const isShared = records.get(recordTables.identityHome, identityHomeId) !== undefined;
    if (isShared && !isWithin(key.policy, policy)) {
      const holder = `${recordTables.key.name} ${key.id}`;
      putRevocation(records, narrowingOf(holder, ["policy", key.policy], call.deps.clock.now()));
    }
    return changed;
  });
  return {};
};

/**
 * Like AWS, this rejects a condition that only appears to restrict the encryption context. A key
 * whose `stored` policy has that condition may keep it, so that the rest can still be changed.
 */
function requireWellFormed(policy: string, stored?: string): void {
  const parsing = parseResourcePolicy(policy);
  if (!parsing.ok) {
    const problems = malformedFindings(parsing).map(({ sentence }) => sentence);
    throw refuseCall("policy_malformed", { problems });
  }
  const before = stored === undefined ? undefined : parseResourcePolicy(stored);
  const kept = before?.ok === true ? before.policy.statements.flatMap(findPermissiveKeys) : [];
  const problems = parsing.policy.statements
    .flatMap(findPermissiveKeys)
    .filter((key) => !kept.includes(key))
    .map((key) => `OverlyPermissiveCondition: ${describePermissiveKey(key)}.`);
  if (problems.length > 0) throw refuseCall("policy_malformed", { problems });
}

function mergedTags(
  { deps }: OperationCall,
  before: Key["tags"],
  added: NonNullable<NonNullable<ResponseOf<"DescribeKey">["keyMetadata"]>["tags"]>,
): Key["tags"] {
  const tags = completeTags(added);
  requireDistinctKeys(tags);
  return accepted(mergeTags(before, tags, deps.limits.secret.tags));
}

/** Throws `too_many_of_keys`. Two concurrent requests may both take the last free slot. */
async function requireRoom({ deps }: OperationCall): Promise<void> {
  const { view } = deps.group;
  let count = 0;
  for await (const _ of recordsOf(view, recordTables.key.name)) {
    count += 1;
    if (count >= keysMax) throw refuseCall("too_many_of_keys", { limit: keysMax, of: "keys" });
  }
}

// The caller must still be able to change a key's policy afterwards (AWS: PutKeyPolicy,
// BypassPolicyLockoutSafetyCheck). Otherwise the key, and the values under it, could become
// unusable.

const action = "kms:PutKeyPolicy";

/**
 * Throws `policy_malformed`. The caller's own policies do not count, because they may change. The
 * configuration file's administrator can always repair a policy.
 */
function requireRepairable({ deps, caller }: OperationCall, key: Key): void {
  const { known, region, clock } = deps.access;
  const now = clock.now();
  const effective = effectivePolicies(caller.principal, known, now);
  // An invalid credential is rejected by the next authorization.
  if (typeof effective === "string") return;
  const { tags, roleArn } = effective;
  const grounds = {
    known,
    region,
    now,
    effective: { tags, roleArn, identity: [allowingAll()], boundary: undefined },
  };
  const resource = keyResource(deps.identity, key.id, key);
  const { request, policies } = evaluationOf({ requester: caller, action, resource }, grounds);
  if (decide(request, policies).allowed) return;
  // AWS's message for MalformedPolicyDocumentException.
  const problem = "The new key policy will not allow you to update the key policy in the future.";
  throw refuseCall("policy_malformed", { problems: [problem] });
}

function allowingAll(): AttachedPolicy {
  const statement = { Effect: "Allow", Action: "*", Resource: "*" };
  const compilation = compilePolicy(JSON.stringify({ Statement: statement }), "identity");
  assert(compilation.ok, "it is a policy");
  return { name: "everything", policy: compilation.policy };
}

type KeyMetadata = NonNullable<ResponseOf<"DescribeKey">["keyMetadata"]>;

function keyView(deps: OperationCall["deps"], key: Key): KeyMetadata {
  const { identity, records } = keySearch(deps);
  const { id, deletion, versions } = key;
  return {
    keyId: id,
    arn: keyArn(identity, id),
    aliases: key.aliases,
    description: key.description,
    keyState: key.state,
    keyManager: key.aliases.includes(defaultKeyAlias) ? "AWS" : "CUSTOMER",
    creationDate: epochMs(key.createdAt),
    deletionDate: deletion && epochMs(deletion.scheduledFor),
    rotationPeriodInDays: key.rotationPeriodDays,
    nextRotationDate: nextRotationAt(key),
    versions: versions.map(({ version, createdAt }) => ({
      version,
      creationDate: epochMs(createdAt),
    })),
    tags: key.tags,
    rewrapping: records.get(recordTables.keyRewrap, id) !== undefined,
    ...deps.extensions.applicationKeys?.describe(id),
  };
}
