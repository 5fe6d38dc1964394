// Changes to principals, groups, shared policies and credentials. Each function is a step of a
// plan: it reads and writes the records that `changeRecords` passes, and throws for an invalid
// change.
import { compilePolicy } from "../../access/compiled-policy.ts";
import { malformedFindings } from "../../access/policy-findings.ts";
import type { PolicyKind } from "../../access/policy-parse.ts";
import { iamName } from "../../../base/arn.ts";
import type { Entropy } from "../../../base/entropy.ts";
import type { EpochMs } from "../../../base/ids.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { mintId } from "../../crypto/credential-text.ts";
import type {
  IdentityProvider,
  AccessTag,
  Group,
  NamedPolicy,
  PrincipalRecord,
  SharedPolicy,
  AccessKeyRecord,
  AccessTokenRecord,
  Grant,
  HolderGrants,
} from "../../../generated/record-types.ts";
import { entityArn, entityId, type EntityName, needPrincipal, notFound } from "../entity-names.ts";
import { issuerId } from "../authorization/outside-identity.ts";
import type { PlannedRecords } from "../change-records.ts";
import { principalsNamedIn } from "../named-principals.ts";
import { completeTags, requireDistinctKeys } from "../request-tags.ts";
import type { RecordTable } from "../../storage/codecs/record-table.ts";
import { isReadyMade, readyMadePolicy } from "../../access/ready-made-policies.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { toTrustId } from "../authorization/trusts.ts";
import { toSyncKey } from "./sync-records.ts";

/** The account, time and source of randomness for a change. */
export interface ChangeSetting {
  readonly account: string;
  readonly now: EpochMs;
  readonly entropy: Pick<Entropy, "bytes">;
}

/**
 * The limit on inline policies and on attached policies per principal or group, and on groups per
 * principal (AWS: IAM quotas).
 */
export const maxPolicies = 10;
const uniqueIdKinds = { user: "AIDA", role: "AROA" } as const;

export interface NewPrincipal {
  readonly kind: "user" | "role";
  readonly name: string;
  readonly path?: string | undefined;
  readonly tags: readonly AccessTag[];
}

/** Throws `entity_exists`. The new principal has no permissions. */
export function addPrincipal(
  records: PlannedRecords,
  { kind, name, path, tags }: NewPrincipal,
  { account, now, entropy }: ChangeSetting,
): PrincipalRecord {
  const id = entityId({ kind, name });
  if (records.get(recordTables.principal, id) !== undefined) {
    throw refuseCall("entity_exists", { kind, name });
  }
  const record: PrincipalRecord = {
    kind,
    name,
    tags,
    arn: entityArn(account, { kind, name, path }),
    uniqueId: mintId(uniqueIdKinds[kind], entropy),
    createdAt: now,
    policies: [],
    attachedPolicies: [],
    groups: [],
    accessKeys: [],
    tokens: [],
    disabled: false,
  };
  records.put(recordTables.principal, id, record);
  return record;
}

/** Also removes its credentials, trust, sync and group memberships, and releases its policies. */
export function removePrincipal(records: PlannedRecords, found: PrincipalRecord): void {
  for (const id of found.accessKeys) records.remove(recordTables.accessKey, id);
  for (const id of found.tokens) records.remove(recordTables.accessToken, id);
  const { workload, folder } = found.serviceToken ?? {};
  if (workload && folder) records.remove(recordTables.trust, toTrustId(workload, folder));
  if (found.serviceToken?.kind === "sync") {
    records.remove(recordTables.sync, toSyncKey(found.serviceToken));
  }
  for (const name of found.attachedPolicies) countUse(records, name, -1);
  for (const name of found.groups) withoutGroup(records, found, name);
  withBoundary(records, found, undefined);
  records.remove(recordTables.principal, entityId(found));
}

/** Throws `entity_exists`. */
export function addGroup(
  records: PlannedRecords,
  { name, path }: Omit<EntityName, "kind">,
  { account, now }: ChangeSetting,
): Group {
  if (records.get(recordTables.group, name) !== undefined) {
    throw refuseCall("entity_exists", { kind: "group", name });
  }
  const group: Group = {
    name,
    arn: entityArn(account, { kind: "group", name, path }),
    createdAt: now,
    policies: [],
    attachedPolicies: [],
    memberCount: 0,
  };
  records.put(recordTables.group, name, group);
  return group;
}

/** Rewrites the default version, with immediate effect on everything that it is attached to. */
export function putSharedPolicy(
  records: PlannedRecords,
  { name, path, document }: NamedPolicy & Pick<EntityName, "path">,
  { account, now }: ChangeSetting,
): SharedPolicy {
  requireValidPolicy(document, "identity");
  const before = records.get(recordTables.policy, name);
  if (before !== undefined) requireChangeable(before);
  const arn = entityArn(account, { kind: "policy", name, path });
  const policy = {
    ...(before ?? { name, arn, createdAt: now, useCount: 0, tags: [] }),
    document,
    versions: before?.versions && { ...before.versions, defaultCreatedAt: now },
    changedAt: now,
  };
  records.put(recordTables.policy, name, policy);
  return policy;
}

/** Throws `policy_ready_made`. */
export function requireChangeable(policy: SharedPolicy): SharedPolicy {
  if (isReadyMade(policy)) throw refuseCall("policy_ready_made", { name: policy.name });
  return policy;
}

/** Throws `entity_not_found`. */
export function needGroup(records: PlannedRecords, name: string): Group {
  const found = records.get(recordTables.group, name);
  if (found === undefined) throw notFound("group", name);
  return found;
}

/** By name or ARN. Throws `entity_not_found`, also for an ARN with another account or path. */
export function needPolicy(records: PlannedRecords, named: string): SharedPolicy {
  const found = records.get(recordTables.policy, iamName(named)) ?? readyMadePolicy(named);
  if (found !== undefined && [found.name, found.arn].includes(named)) return found;
  throw notFound("policy", named);
}

/**
 * Resolves a managed policy's name or ARN to its name. Throws `entity_not_found` for an unknown
 * ARN.
 */
export function policyNameOf(records: PlannedRecords, named: string): string {
  return named.startsWith("arn:") ? needPolicy(records, named).name : named;
}

const maxTags = 50;

/** Throws `duplicate_tag_key` and `access_limit`. */
export function changedTags(
  before: readonly AccessTag[],
  change: {
    readonly tags?: Parameters<typeof completeTags>[0] | undefined;
    readonly removeTags?: readonly string[] | undefined;
  },
): readonly AccessTag[] {
  const tags = completeTags(change.tags ?? []);
  requireDistinctKeys(tags);
  const replaced = new Set([...(change.removeTags ?? []), ...tags.map(({ key }) => key)]);
  const merged = [...before.filter(({ key }) => !replaced.has(key)), ...tags];
  if (merged.length <= maxTags) return merged;
  throw refuseCall("access_limit", { what: "principal_tags", limit: maxTags });
}

/** Throws `entity_not_empty` for the first non-empty list, and names that list by its key. */
export function requireEmpty(
  { kind, name }: EntityName,
  lists: Readonly<Record<string, readonly unknown[]>>,
): void {
  const [has] = Object.entries(lists).find(([, items]) => items.length > 0) ?? [];
  if (has !== undefined) throw refuseCall("entity_not_empty", { kind, name, has });
}

export type PolicyHolder = Pick<PrincipalRecord, "policies" | "attachedPolicies">;

/** Attaches a policy, and counts the reference. Throws `entity_not_found`. */
export function withAttached<Holder extends PolicyHolder>(
  records: PlannedRecords,
  holder: Holder,
  named: string,
): Holder {
  const { name } = needPolicy(records, named);
  if (holder.attachedPolicies.includes(name)) return holder;
  if (holder.attachedPolicies.length >= maxPolicies) {
    throw refuseCall("access_limit", { what: "attached_policies", limit: maxPolicies });
  }
  countUse(records, name, 1);
  return { ...holder, attachedPolicies: [...holder.attachedPolicies, name] };
}

/** Replaces an inline policy of the same name. Throws `policy_malformed`. */
export function withOwnPolicy<Holder extends PolicyHolder>(
  holder: Holder,
  policy: NamedPolicy,
): Holder {
  requireValidPolicy(policy.document, "identity");
  const others = holder.policies.filter(({ name }) => name !== policy.name);
  if (others.length >= maxPolicies) {
    throw refuseCall("access_limit", { what: "own_policies", limit: maxPolicies });
  }
  return { ...holder, policies: [...others, policy] };
}

/** Changes a policy's reference count. Throws `entity_not_found`. */
export function countUse(records: PlannedRecords, name: string, by: 1 | -1): void {
  const policy = needPolicy(records, name);
  const useCount = policy.useCount + by;
  if (useCount === 0 && isReadyMade(policy)) records.remove(recordTables.policy, name);
  else records.put(recordTables.policy, name, { ...policy, useCount });
}

/** Throws `entity_not_found`. */
export function withGroup(
  records: PlannedRecords,
  principal: PrincipalRecord,
  name: string,
): PrincipalRecord {
  if (principal.groups.includes(name)) return principal;
  if (principal.groups.length >= maxPolicies) {
    throw refuseCall("access_limit", { what: "groups", limit: maxPolicies });
  }
  const group = needGroup(records, name);
  records.put(recordTables.group, name, { ...group, memberCount: group.memberCount + 1 });
  return { ...principal, groups: [...principal.groups, name] };
}

/** Removes the principal from the group, and updates the group's member count. */
export function withoutGroup(
  records: PlannedRecords,
  principal: PrincipalRecord,
  name: string,
): PrincipalRecord {
  if (!principal.groups.includes(name)) return principal;
  const group = needGroup(records, name);
  records.put(recordTables.group, name, { ...group, memberCount: group.memberCount - 1 });
  return { ...principal, groups: principal.groups.filter((each) => each !== name) };
}

/** Detaches a shared policy, and updates its reference count. */
export function withDetached<Holder extends PolicyHolder>(
  records: PlannedRecords,
  holder: Holder,
  named: string,
): Holder {
  const name = policyNameOf(records, named);
  if (!holder.attachedPolicies.includes(name)) return holder;
  countUse(records, name, -1);
  const attachedPolicies = holder.attachedPolicies.filter((each) => each !== name);
  return { ...holder, attachedPolicies };
}

/** Undefined removes the boundary. Updates the reference counts of both policies. */
export function withBoundary(
  records: PlannedRecords,
  principal: PrincipalRecord,
  boundary: string | undefined,
): PrincipalRecord {
  if (principal.boundary !== undefined) countUse(records, principal.boundary, -1);
  if (boundary !== undefined) countUse(records, boundary, 1);
  return { ...principal, boundary };
}

/** Replaces a role's trust policy; the empty string removes it. Throws `policy_malformed`. */
export function withTrust(
  records: PlannedRecords,
  principal: PrincipalRecord,
  text: string | undefined,
): PrincipalRecord {
  if (text === undefined) return principal;
  if (principal.kind !== "role") {
    const violation =
      "Value at 'trustPolicy' failed to satisfy constraint: Member must be absent for a user";
    throw refuseCall("validation_failed", { violations: [violation] });
  }
  if (text === "") return { ...principal, trustPolicy: undefined, trusted: undefined };
  requireValidPolicy(text, "trust");
  const trusted = principalsNamedIn(records, text, "trust");
  return { ...principal, trustPolicy: text, trusted };
}

/** Throws `policy_malformed`. */
export function requireValidPolicy(document: string, kind: PolicyKind): void {
  const compilation = compilePolicy(document, kind);
  if (compilation.ok) return;
  const problems = malformedFindings(compilation, "policy").map(({ sentence }) => sentence);
  throw refuseCall("policy_malformed", { problems });
}

/** Two, so that a key can be replaced without downtime (AWS: IAM quotas). */
const maxAccessKeys = 2;
export const maxTokens = 10;

/** Throws `entity_not_found`, and `access_limit` when the principal has two already. */
export function addAccessKey(
  records: PlannedRecords,
  key: Omit<AccessKeyRecord, "active">,
): PrincipalRecord {
  const holder = needPrincipal(records, key.principal);
  // A renewal whose response was lost must not keep a service token from the next one.
  const limit = holder.serviceToken === undefined ? maxAccessKeys : maxTokens;
  if (holder.accessKeys.length >= limit) {
    throw refuseCall("access_limit", { what: "access_keys", limit });
  }
  records.put(recordTables.accessKey, key.id, { ...key, active: true });
  const accessKeys = [...holder.accessKeys, key.id];
  records.put(recordTables.principal, key.principal, { ...holder, accessKeys });
  return holder;
}

/** Throws `entity_not_found` and `access_limit`. */
export function addToken(
  records: PlannedRecords,
  token: Omit<AccessTokenRecord, "active">,
): PrincipalRecord {
  const holder = needPrincipal(records, token.principal);
  if (holder.tokens.length >= maxTokens) {
    throw refuseCall("access_limit", { what: "access_tokens", limit: maxTokens });
  }
  records.put(recordTables.accessToken, token.id, { ...token, active: true });
  const tokens = [...holder.tokens, token.id];
  records.put(recordTables.principal, token.principal, { ...holder, tokens });
  return holder;
}

/** Throws `entity_not_found`. */
export function removeCredential(
  records: PlannedRecords,
  table: Pick<RecordTable<unknown>, "name">,
  { id, principal }: Pick<AccessTokenRecord, "id" | "principal">,
): void {
  records.remove(table, id);
  const holder = needPrincipal(records, principal);
  records.put(recordTables.principal, principal, {
    ...holder,
    accessKeys: holder.accessKeys.filter((each) => each !== id),
    tokens: holder.tokens.filter((each) => each !== id),
  });
}

export function removeProvider(records: PlannedRecords, { name, issuer }: IdentityProvider): void {
  records.remove(recordTables.identityProvider, name);
  records.remove(recordTables.identityIssuer, issuerId(issuer));
}

/** Returns the grants that it removed from a holder's record. */
export function removeGrants(
  records: PlannedRecords,
  table: RecordTable<HolderGrants>,
  holderId: string,
  isMeant: (grant: Grant) => boolean,
): readonly Grant[] {
  const found = records.get(table, holderId);
  const removed = found?.grants.filter(isMeant) ?? [];
  if (found === undefined || removed.length === 0) return removed;
  const grants = found.grants.filter((grant) => !removed.includes(grant));
  if (grants.length === 0) records.remove(table, holderId);
  else records.put(table, holderId, { ...found, grants });
  return removed;
}
