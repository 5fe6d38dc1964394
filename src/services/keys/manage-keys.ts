// The operations that make keys, tell of them, and change what is known of them.
import { malformedFindings } from "../../access/policy-findings.ts";
import { parseResourcePolicy } from "../../access/policy-parse.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { Key } from "../../generated/record-types.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { mergeTags } from "../../secrets/tags.ts";
import { principalsNamedIn } from "../named-principals.ts";
import { type PlannedRecords, changeRecords } from "../change-records.ts";
import {
  requireAllowed,
  requireAllowedNow,
  type Handler,
  type OperationCall,
} from "../operation-call.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { openPosition, sealPosition } from "../page-token.ts";
import { completeTags, requireDistinctKeys } from "../request-tags.ts";
import { accepted, allowedKey, changeKey, putKey, requireChangeable } from "./change-key.ts";
import { stateTime } from "../state-time.ts";
import { defaultKey, keyResource, keySearch } from "./find-key.ts";
import { giveAlias } from "./key-aliases.ts";
import { requireRepairable } from "./key-lockout.ts";
import { newKey } from "./new-key.ts";
import { shownKey } from "./shown-key.ts";

const keysMax = 10_000;
const countedAtOnce = 1_000;
const standardPageSize = 100;

/**
 * AWS: CreateKey; with an alias, CreateAlias too, which the caller must be allowed as well. Throws
 * `policy_malformed`, `too_many_of_keys`, and what an alias refuses.
 */
export const createKey: Handler<"CreateKey"> = async (call, request) => {
  const { description = "", policy, aliasName } = request;
  const { parts, keyring } = call;
  await requireAllowedNow(call, "CreateKey", undefined);
  if (policy !== undefined) requireWellFormed(policy);
  const tags = mergedTags(call, [], request.tags ?? []);
  await requireRoom(call);

  const { identity } = parts;
  const key = await changeRecords(call, (records) => {
    const createdAt = stateTime(parts);
    const setting = { id: parts.entropy.uuid(), createdAt, keyring, identity };
    const created = newKey(records, { description, tags, policy }, setting);
    requireRepairable(call, created);
    const named =
      aliasName === undefined ? created : namedAs(aliasName, { call, records, created });
    putKey(records, named, createdAt);
    return named;
  });
  return { keyMetadata: shownKey(keySearch(parts), key) };
};

/** AWS: DescribeKey. Tells of a destroyed key too, which AWS does not find any more. */
export const describeKey: Handler<"DescribeKey"> = async (call, { keyId }) => {
  await call.parts.group.readBarrier(call.caller);
  const search = keySearch(call.parts);
  return {
    keyMetadata: shownKey(search, allowedKey(call, search, { action: "DescribeKey", keyId })),
  };
};

/** AWS: ListKeys; the metadata comes with it. */
export const listKeys: Handler<"ListKeys"> = async (call, { limit = standardPageSize, marker }) => {
  const { group } = call.parts;
  await requireAllowedNow(call, "ListKeys", undefined);

  const listing = { operation: "ListKeys", query: [] } as const;
  // Sealed by this very function.
  const after = openPosition(call, listing, marker) as string | undefined;
  const search = keySearch(call.parts);
  const first = defaultKey(search);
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
    keys: keys.map((key) => shownKey(search, key)),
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
  await call.parts.group.readBarrier(call.caller);
  const { policy } = allowedKey(call, keySearch(call.parts), { action: "GetKeyPolicy", keyId });
  return { policy };
};

/** AWS: PutKeyPolicy. Throws `policy_malformed`, also when it would lock the caller out. */
export const putKeyPolicy: Handler<"PutKeyPolicy"> = async (call, { keyId, policy }) => {
  await changeKey(call, { action: "PutKeyPolicy", keyId }, ({ key, records }) => {
    requireChangeable(key, "change");
    requireWellFormed(policy);
    const policyPrincipals = principalsNamedIn(records, policy, "resource");
    const changed = { ...key, policy, policyPrincipals };
    requireRepairable(call, changed);
    return changed;
  });
  return {};
};

interface NewKey {
  readonly call: OperationCall;
  readonly records: PlannedRecords;
  readonly created: Key;
}

function namedAs(alias: string, { call, records, created }: NewKey): Key {
  requireAllowed(call, "CreateAlias", keyResource(call.parts.identity, created.id, created));
  return giveAlias(records, created, alias);
}

function requireWellFormed(policy: string): void {
  const parsing = parseResourcePolicy(policy);
  if (parsing.ok) return;
  const problems = malformedFindings(parsing).map(({ sentence }) => sentence);
  throw refuseCall("policy_malformed", { problems });
}

function mergedTags(
  { parts }: OperationCall,
  before: Key["tags"],
  added: NonNullable<NonNullable<ResponseOf<"DescribeKey">["keyMetadata"]>["tags"]>,
): Key["tags"] {
  const tags = completeTags(added);
  requireDistinctKeys(tags);
  return accepted(mergeTags(before, tags, parts.limits.secret.tags));
}

/** Throws `too_many_of_keys`. Two that come at once may both find the last place free. */
async function requireRoom({ parts }: OperationCall): Promise<void> {
  const { view } = parts.group;
  let count = 0;
  let after: string | undefined;
  for (;;) {
    const range = { table: recordTables.key.name, prefix: "", after, limit: countedAtOnce };
    const page = await view.records(range);
    count += page.length;
    if (count >= keysMax) throw refuseCall("too_many_of_keys", { limit: keysMax, of: "keys" });
    if (page.length < countedAtOnce) return;
    after = page.at(-1)?.id;
  }
}
