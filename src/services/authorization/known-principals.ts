// Caches the region's access records for authorization, with their policies compiled. Any record
// change invalidates the cached records. Compiled policies are keyed by their text, so they stay.
import { compilePolicy, type CompiledPolicy } from "../../access/compiled-policy.ts";
import type { AttachedPolicy } from "../../access/decide.ts";
import type { PolicyKind } from "../../access/policy-parse.ts";
import { assert } from "../../base/assert.ts";
import type { EpochMs } from "../../base/ids.ts";
import { LruCache } from "../../base/lru-cache.ts";
import type {
  AccessKeyRecord,
  AccessTokenRecord,
  ConsoleRevocations,
  IdentityProvider,
  NamedPolicy,
  PrincipalRecord,
  SessionKey,
  SharedPolicy,
  Grant,
} from "../../generated/record-types.ts";
import type { StateView } from "../../machine/state-view.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import {
  recordTables,
  readRecord,
  recordsIn,
  type RecordReader,
} from "../../storage/codecs/record-table.ts";
import { holdPlace } from "../../storage/new-cluster.ts";
import { holderOfIdentity, issuerId } from "./outside-identity.ts";
import { sessionKeyId, trustedSessionKey } from "./session-key.ts";
import { personId, type FederatedPerson, foldedAddress } from "../../access/principal.ts";
import { digestOf } from "../../crypto/digest.ts";
import { holderId, holderNamed } from "./grant-holders.ts";
import { grantPolicy, prefixText } from "../../access/grant-policy.ts";
import { readyMadePolicy } from "../../access/ready-made-policies.ts";

type RecordsView = Pick<StateView, "record" | "counters" | "resourcePolicy" | "secret">;

export interface KnownPrincipal {
  readonly record: PrincipalRecord;
  /** Its inline and attached policies, and those of its groups. */
  readonly identity: readonly AttachedPolicy[];
  readonly boundary: AttachedPolicy | undefined;
  /** Its own and those of its groups, expired ones included. */
  readonly grants: readonly GrantedPolicy[];
}

export interface GrantedPolicy extends AttachedPolicy {
  readonly grant: Grant;
}

/** The ID of the record in table `first-start` that marks the administrator as replaced. */
export const administratorReplaced = "handed-over";

/** The id of the only record of table `region-stand-in`. */
export const standInId = "regions";

const maxCachedRecords = 10_000;
const maxCompiledPolicies = 10_000;
const maxCachedProviders = 100;

export class KnownPrincipals {
  readonly #view: () => RecordsView;
  /** The record revision at which the cached records were read. */
  #revision: number | undefined;
  readonly #principals = new LruCache<string, KnownPrincipal | "none">(maxCachedRecords);
  readonly #keys = new LruCache<string, AccessKeyRecord | "none">(maxCachedRecords);
  readonly #tokens = new LruCache<string, AccessTokenRecord | "none">(maxCachedRecords);
  readonly #providers = new LruCache<string, IdentityProvider | "none">(maxCachedProviders);
  readonly #policies = new LruCache<string, SharedPolicy | "none">(maxCachedRecords);
  readonly #revocations = new LruCache<string, ConsoleRevocations | "none">(maxCachedProviders);
  readonly #persons = new LruCache<string, number | "none">(maxCachedRecords);
  readonly #grants = new LruCache<string, readonly GrantedPolicy[] | "none">(maxCachedRecords);
  #standsInFor: readonly string[] | undefined;
  #isOnHold: boolean | undefined;
  readonly #sessionKeys = new LruCache<string, SessionKey | "none">(2);
  readonly #compiled = new LruCache<string, CompiledPolicy>(maxCompiledPolicies);

  constructor(view: () => RecordsView) {
    this.#view = view;
  }

  /** Looks up a principal by ID, such as `user/alice`. */
  principal(id: string): KnownPrincipal | undefined {
    return this.#cached(this.#principals, id, (view) => {
      const record = readRecord(view, recordTables.principal, id);
      return record && this.#known(view, record);
    });
  }

  accessKey(id: string): AccessKeyRecord | undefined {
    return this.#cached(this.#keys, id, (view) => readRecord(view, recordTables.accessKey, id));
  }

  managedPolicy(name: string): SharedPolicy | undefined {
    return this.#cached(
      this.#policies,
      name,
      (view) => readRecord(view, recordTables.policy, name) ?? readyMadePolicy(name),
    );
  }

  /** The grants to one holder, by its name. */
  grantsOf(name: string): readonly GrantedPolicy[] {
    const read = (view: RecordsView): readonly GrantedPolicy[] => {
      const holder = holderNamed(recordsIn(view), name);
      return holder === undefined ? [] : this.#readGrants(view, holder.id);
    };
    return this.#cached(this.#grants, name, read) ?? [];
  }

  /** The current records, without a cache. */
  get records(): RecordReader {
    return recordsIn(this.#view());
  }

  identityProvider(name: string): IdentityProvider | undefined {
    return this.#cached(this.#providers, name, (view) =>
      readRecord(view, recordTables.identityProvider, name),
    );
  }

  /** Looks up a provider by the issuer that its tokens or certificates name. */
  identityProviderOf(issuer: string): IdentityProvider | undefined {
    const found = readRecord(this.#view(), recordTables.identityIssuer, issuerId(issuer));
    return found && this.identityProvider(found.provider);
  }

  accessToken(id: string): AccessTokenRecord | undefined {
    return this.#cached(this.#tokens, id, (view) => readRecord(view, recordTables.accessToken, id));
  }

  /** The revoked console credentials of a principal. `id` is the principal's `shareOf`. */
  consoleRevocations(id: string): ConsoleRevocations | undefined {
    return this.#cached(this.#revocations, id, (view) =>
      readRecord(view, recordTables.consoleRevocations, id),
    );
  }

  /** A counter that increases when a person's sessions are revoked, by subject or by name. */
  sessionsEndedOfPerson({ issuer, subject, name }: Omit<FederatedPerson, "sessionsEnded">): number {
    const names = name === undefined ? [subject] : [subject, name];
    return names
      .flatMap((each) => [...new Set([each, foldedAddress(each)])])
      .reduce((sum, each) => sum + this.#personCount("person-sessions-ended", issuer, each), 0);
  }

  /** Whether the person was offboarded, by subject or by name. */
  isPersonDisabled({ issuer, subject, name }: Omit<FederatedPerson, "sessionsEnded">): boolean {
    const isDisabled = (each: string): boolean =>
      this.#personCount("person-disabled", issuer, foldedAddress(each)) % 2 === 1;
    return isDisabled(subject) || (name !== undefined && isDisabled(name));
  }

  #personCount(kind: PersonRevocation, issuer: string, subject: string): number {
    const id = personId({ issuer, subject });
    const read = (view: RecordsView): number | undefined =>
      readRecord(view, recordTables.revocation, personRevocation(id, kind).id)?.count;
    return this.#cached(this.#persons, `${kind} ${id}`, read) ?? 0;
  }

  /** Whether another principal has taken over from the configuration file's administrator. */
  isAdministratorReplaced(): boolean {
    return readRecord(this.#view(), recordTables.firstStart, administratorReplaced) !== undefined;
  }

  /** The other regions for which this region accepts requests, as their stand-in. */
  standsInFor(): readonly string[] {
    const view = this.#view();
    this.#invalidateIfStale(view.counters().recordRevision ?? 0);
    this.#standsInFor ??= readRecord(view, recordTables.standIn, standInId)?.regions ?? [];
    return this.#standsInFor;
  }

  /** The shared key with which this region verifies other regions' sessions, if there is one. */
  sessionKey(): SessionKey | undefined {
    return this.#cached(this.#sessionKeys, sessionKeyId, (view) =>
      trustedSessionKey(recordsIn(view)),
    );
  }

  /** Checked for every response, so it is cached with the other records. */
  isOnHold(): boolean {
    const view = this.#view();
    this.#invalidateIfStale(view.counters().recordRevision ?? 0);
    return (this.#isOnHold ??= view.record(holdPlace) !== undefined);
  }

  /** Looks up a secret by its complete ARN in this region. */
  secretWithArn(arn: string): SecretRecord | undefined {
    const secret = this.#view().secret(arn.slice(arn.lastIndexOf(":") + 1, -"-xxxxxx".length));
    return secret?.arn === arn ? secret : undefined;
  }

  /** A secret's resource policy. For a deleted secret, pass its last policy as `kept`. */
  resourcePolicy(secret: SecretRecord, kept: string | undefined): AttachedPolicy | undefined {
    const { name, hasResourcePolicy, policyPrincipals: named } = secret;
    if (hasResourcePolicy !== true) return undefined;
    const text = kept ?? this.#view().resourcePolicy(name);
    if (text === undefined) return undefined;
    return { ...this.compiled("resource policy", text, "resource"), named };
  }

  /**
   * The ID of the principal that owns a credential, or undefined unless the credential is valid.
   */
  holderOf(credential: string, now: EpochMs): string | undefined {
    const kept = this.accessKey(credential) ?? this.accessToken(credential);
    if (kept === undefined) {
      return holderOfIdentity(credential, now, (name) => this.identityProvider(name));
    }
    return kept.active && (kept.expiresAt ?? Infinity) > now ? kept.principal : undefined;
  }

  /**
   * Policies are validated when they are stored. One that this release cannot compile may contain a
   * Deny, so it is treated as denying everything.
   */
  compiled(name: string, text: string, kind: PolicyKind): AttachedPolicy {
    const key = `${kind} ${text}`;
    const known = this.#compiled.get(key);
    if (known !== undefined) return { name, policy: known };
    const compilation = compilePolicy(text, kind);
    const policy = compilation.ok ? compilation.policy : denyingAll(kind);
    this.#compiled.set(key, policy);
    return { name, policy };
  }

  #cached<Found>(
    cache: LruCache<string, Found | "none">,
    id: string,
    read: (view: RecordsView) => Found | undefined,
  ): Found | undefined {
    const view = this.#view();
    this.#invalidateIfStale(view.counters().recordRevision ?? 0);
    const known = cache.get(id);
    if (known !== undefined) return known === "none" ? undefined : known;
    const found = read(view);
    cache.set(id, found ?? "none");
    return found;
  }

  #invalidateIfStale(revision: number): void {
    if (this.#revision === revision) return;
    this.#revision = revision;
    this.#standsInFor = undefined;
    this.#isOnHold = undefined;
    const caches = [this.#principals, this.#keys, this.#tokens, this.#providers, this.#policies];
    const others = [this.#revocations, this.#persons, this.#sessionKeys, this.#grants];
    for (const cache of [...caches, ...others]) cache.clear();
  }

  #known(view: RecordsView, record: PrincipalRecord): KnownPrincipal {
    const groups = record.groups.flatMap(
      (name) => readRecord(view, recordTables.group, name) ?? [],
    );
    const holders = [record, ...groups];
    const shared = (name: string): AttachedPolicy => {
      const policy = readRecord(view, recordTables.policy, name);
      return this.compiled(name, policy?.document ?? "", "identity");
    };
    return {
      record,
      identity: holders.flatMap(({ policies, attachedPolicies }) => [
        ...policies.map(({ name, document }: NamedPolicy) =>
          this.compiled(name, document, "identity"),
        ),
        ...attachedPolicies.map(shared),
      ]),
      boundary: record.boundary === undefined ? undefined : shared(record.boundary),
      grants: [
        ...this.#readGrants(view, holderId(`${record.kind}/${record.name}`, record.uniqueId)),
        ...groups.flatMap(({ name }) => this.grantsOf(`group/${name}`)),
      ],
    };
  }

  #readGrants(view: RecordsView, id: string): readonly GrantedPolicy[] {
    return [recordTables.grants, recordTables.breakGlassGrants]
      .flatMap((table) => readRecord(view, table, id)?.grants ?? [])
      .flatMap((grant) => this.granted(grant) ?? []);
  }

  /** Undefined for a level that this release does not know. */
  granted(grant: Grant): GrantedPolicy | undefined {
    const { id, level, prefix, expiresAt = "", isRequested } = grant;
    const key = `grant ${level} ${prefix} ${expiresAt}`;
    const policy = this.#compiled.get(key) ?? compileGrant(grant);
    if (policy === undefined) return undefined;
    this.#compiled.set(key, policy);
    const name = isRequested ? `request ${id}` : `grant ${level} ${prefixText(prefix)}`;
    return { name, policy, grant };
  }
}

type PersonRevocation = "person-sessions-ended" | "person-disabled";

/** Identifies the record in table `revocation` that holds one of a person's counters. */
export function personRevocation(
  person: string,
  kind: PersonRevocation = "person-sessions-ended",
): Readonly<Record<"id" | "kind" | "subject", string>> {
  const subject = digestOf(person);
  return { id: `${kind} ${subject}`, kind, subject };
}

function denyingAll(kind: PolicyKind): CompiledPolicy {
  const principal = kind === "resource" || kind === "trust" ? { Principal: "*" } : {};
  const resource = kind === "trust" ? {} : { Resource: "*" };
  const statement = { Effect: "Deny", ...principal, Action: "*", ...resource };
  const compilation = compilePolicy(JSON.stringify({ Statement: statement }), kind);
  assert(compilation.ok, "the policy that denies everything is one");
  return compilation.policy;
}

function compileGrant(grant: Grant): CompiledPolicy | undefined {
  const compilation = compilePolicy(grantPolicy(grant) ?? "", "identity");
  return compilation.ok ? compilation.policy : undefined;
}
