// Bootstraps a new region with principals, groups, policies and keys. The first unsealed leader
// applies them, once.
import type { AuditFields } from "../../audit/audit-event.ts";
import { assert } from "../../../base/assert.ts";
import { utf8 } from "../../../base/bytes.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import { readToken, type AccessKeyPair } from "../../crypto/credential-text.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import type { AccessTag, NamedPolicy } from "../../../generated/record-types.ts";
import { entityId, needPrincipal } from "../entity-names.ts";
import {
  addAccessKey,
  addToken,
  addGroup,
  addPrincipal,
  putSharedPolicy,
  withAttached,
  withBoundary,
  withGroup,
  withTrust,
  type ChangeSetting,
} from "./plan-entities.ts";
import { type PlannedRecords, changeRecords } from "../change-records.ts";
import { putKey, newKey } from "../keys/change-key.ts";
import { giveAlias } from "../keys/key-aliases.ts";
import type { OperationCall } from "../operation-call.ts";
import { requireKeyring } from "../deps.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { resetIdentityCursor } from "../regions/identity-home.ts";
import { BackgroundJob, jobCall, type ServiceJobDeps } from "../background-job.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { bootstrapDescription } from "../../access/principal.ts";

export interface BootstrapData {
  readonly policies: readonly NamedPolicy[];
  readonly groups: readonly BootstrapGroup[];
  readonly users: readonly BootstrapUser[];
  readonly roles: readonly FirstRole[];
  readonly keys: readonly FirstKey[];
  /** Whether the users' credentials are only for bootstrap, and expire after an hour. */
  readonly oneTime: boolean;
}

export interface BootstrapGroup {
  readonly name: string;
  /** Names of `policies`. */
  readonly policies: readonly string[];
}

export interface BootstrapPrincipal extends BootstrapGroup {
  readonly groups: readonly string[];
  readonly tags: readonly AccessTag[];
  /** The name of a policy in the bootstrap file. */
  readonly permissionsBoundary?: string | undefined;
}

export interface BootstrapUser extends BootstrapPrincipal {
  readonly accessKey?: AccessKeyPair | undefined;
  /** The whole token, `hft_...`. */
  readonly token?: string | undefined;
}

export interface FirstRole extends BootstrapPrincipal {
  readonly trustPolicy?: string | undefined;
}

export interface FirstKey {
  /** `alias/...` */
  readonly alias: string;
  readonly description: string;
  readonly policy?: string | undefined;
  readonly tags: readonly AccessTag[];
}

const done = "done";
/** The lifetime of one-time credentials. */
const oneTimeLifetimeMs = 60 * 60 * 1_000;

/** Whether the region was bootstrapped, with or without a bootstrap file. */
export function isBootstrapped(view: Parameters<typeof readRecord>[0]): boolean {
  return readRecord(view, recordTables.firstStart, done) !== undefined;
}

/**
 * Applies everything in one change, and only once. Throws `node_locked` and what `changeRecords`
 * throws. A restored region passes its own `marker`, because its backup already has the usual one.
 */
export async function applyBootstrap(
  call: Pick<OperationCall, "deps" | "caller">,
  first: BootstrapData,
  marker = done,
): Promise<void> {
  const { entropy, identity, keys, trail } = call.deps;
  const keyring = requireKeyring(keys);
  const isNew = await changeRecords(call, (records) => {
    if (records.get(recordTables.firstStart, marker) !== undefined) return false;
    const setting = { account: identity.account, now: call.deps.group.stateTime(), entropy };
    planPrincipals(records, first, { ...setting, keyring });
    for (const spec of first.keys) {
      const id = entropy.uuid();
      const key = newKey(records, spec, { id, createdAt: setting.now, keyring, identity });
      putKey(records, giveAlias(records, key, spec.alias), setting.now);
    }
    records.put(recordTables.firstStart, marker, { at: setting.now });
    resetIdentityCursor(records);
    return true;
  });
  if (isNew) trail.record("TakeUpFirstStart", namesIn(first));
}

function namesIn({ policies, groups, users, roles, keys }: BootstrapData): AuditFields {
  const names = (all: readonly { readonly name: string }[]) => all.map(({ name }) => name);
  return {
    policies: names(policies),
    groups: names(groups),
    users: names(users),
    roles: names(roles),
    keys: keys.map(({ alias }) => alias),
  };
}

interface BootstrapSetting extends ChangeSetting {
  readonly keyring: Keyring;
}

function planPrincipals(
  records: PlannedRecords,
  { policies, groups, users, roles, oneTime }: BootstrapData,
  setting: BootstrapSetting,
): void {
  for (const policy of policies) putSharedPolicy(records, policy, setting);
  for (const group of groups) planGroup(records, group, setting);
  for (const user of users) {
    const principal = planPrincipal(records, "user", user, setting);
    const expiresAt = oneTime ? setting.now + oneTimeLifetimeMs : undefined;
    planCredentials(records, user, { ...setting, principal, expiresAt });
  }
  for (const role of roles) planPrincipal(records, "role", role, setting);
  // Trust policies are set last, because roles may name each other.
  for (const { name, trustPolicy } of roles) {
    const id = entityId({ kind: "role", name });
    const trusting = withTrust(records, needPrincipal(records, id), trustPolicy);
    records.put(recordTables.principal, id, trusting);
  }
}

function planGroup(
  records: PlannedRecords,
  { name, policies }: BootstrapGroup,
  setting: ChangeSetting,
): void {
  const group = policies.reduce(
    (holder, policy) => withAttached(records, holder, policy),
    addGroup(records, { name }, setting),
  );
  records.put(recordTables.group, name, group);
}

/** Returns the principal's ID. */
function planPrincipal(
  records: PlannedRecords,
  kind: "user" | "role",
  { name, policies, groups, tags, permissionsBoundary }: BootstrapPrincipal,
  setting: ChangeSetting,
): string {
  let principal = addPrincipal(records, { kind, name, tags }, setting);
  for (const policy of policies) principal = withAttached(records, principal, policy);
  for (const group of groups) principal = withGroup(records, principal, group);
  const id = entityId({ kind, name });
  records.put(recordTables.principal, id, withBoundary(records, principal, permissionsBoundary));
  return id;
}

interface CredentialSetting extends BootstrapSetting {
  readonly principal: string;
  readonly expiresAt: number | undefined;
}

function planCredentials(
  records: PlannedRecords,
  { accessKey, token }: BootstrapUser,
  { principal, expiresAt, keyring, now: createdAt }: CredentialSetting,
): void {
  if (accessKey !== undefined) {
    const { accessKeyId: id, secretAccessKey } = accessKey;
    using secret = Plaintext.take(utf8(secretAccessKey));
    const sealedSecret = keyring.sealAccessKey({ id, principal }, secret);
    addAccessKey(records, { id, principal, sealedSecret, createdAt, expiresAt });
  }
  if (token !== undefined) {
    const claim = readToken(token);
    assert(claim !== undefined, "a token was checked when the file was read");
    const description = bootstrapDescription;
    addToken(records, { ...claim, principal, createdAt, expiresAt, description });
  }
}

/** Applies the bootstrap file as soon as this node leads and is unsealed. Reads it only then. */
export function startBootstrap(deps: ServiceJobDeps, readFile: () => BootstrapData): BackgroundJob {
  const { services } = deps;
  const round = async (): Promise<number> => {
    if (!isBootstrapped(services.group.view)) await applyBootstrap(jobCall(deps), readFile());
    return Infinity;
  };
  const conditions = { services, runsOn: "leader", needsKeys: true } as const;
  return new BackgroundJob(deps, { name: "bootstrap", conditions, round, firstMs: 0, retryMs: 50 });
}
