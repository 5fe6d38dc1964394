// Whom the region's records know, as decisions need them: with every policy that has a say, made
// ready once. All of it is forgotten whenever any record changes; what a text was compiled to is
// kept, since texts hardly ever change.
import { compilePolicy, type CompiledPolicy } from "../../access/compiled-policy.ts";
import type { AttachedPolicy } from "../../access/decide.ts";
import type { PolicyKind } from "../../access/policy-parse.ts";
import { recordNamed } from "../../access/policy-principal.ts";
import { assert } from "../../base/assert.ts";
import type { EpochMs } from "../../base/ids.ts";
import { LruCache, remembering } from "../../base/lru-cache.ts";
import type {
  AccessKeyRecord,
  AccessTokenRecord,
  ConsoleRevocations,
  IdentityProvider,
  NamedPolicy,
  PrincipalRecord,
  SharedPolicy,
  AccessTag,
} from "../../generated/record-types.ts";
import type { StateView } from "../../machine/state-view.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { recordTables, readRecord } from "../../storage/codecs/record-table.ts";
import { holderOfIdentity, issuerId } from "./outside-identity.ts";
import type { FactTag } from "../../access/access-facts.ts";
import {
  shareOf,
  type ConsoleGrant,
  type Principal,
  type Session,
  type SessionPolicy,
  type SessionRole,
  type SignIn,
} from "../../access/principal.ts";
import type { WebIdentity } from "../../access/web-identity.ts";

type RecordsView = Pick<StateView, "record" | "counters" | "resourcePolicy" | "secret">;

interface KnownPrincipal {
  readonly record: PrincipalRecord;
  /** Its own policies and those of its groups. */
  readonly identity: readonly AttachedPolicy[];
  readonly boundary: AttachedPolicy | undefined;
}

/** The id of the record that says so, in table `first-start`. */
export const administratorReplaced = "handed-over";

/** The id of the only record of table `region-stand-in`. */
export const standInId = "regions";

const rememberedRecords = 10_000;
const rememberedTexts = 10_000;
const rememberedProviders = 100;

export class KnownPrincipals {
  readonly #view: () => RecordsView;
  /** Of the records that the first three were made of. */
  #revision: number | undefined;
  readonly #principals = new LruCache<string, KnownPrincipal | "none">(rememberedRecords);
  readonly #keys = new LruCache<string, AccessKeyRecord | "none">(rememberedRecords);
  readonly #tokens = new LruCache<string, AccessTokenRecord | "none">(rememberedRecords);
  readonly #providers = new LruCache<string, IdentityProvider | "none">(rememberedProviders);
  readonly #policies = new LruCache<string, SharedPolicy | "none">(rememberedRecords);
  readonly #revocations = new LruCache<string, ConsoleRevocations | "none">(rememberedProviders);
  #standsInFor: readonly string[] | undefined;
  readonly #compiled = new LruCache<string, CompiledPolicy>(rememberedTexts);

  constructor(view: () => RecordsView) {
    this.#view = view;
  }

  /** By its id, such as `user/alice`. */
  principal(id: string): KnownPrincipal | undefined {
    return this.#remembered(this.#principals, id, (view) => {
      const record = readRecord(view, recordTables.principal, id);
      return record && this.#known(view, record);
    });
  }

  accessKey(id: string): AccessKeyRecord | undefined {
    return this.#remembered(this.#keys, id, (view) => readRecord(view, recordTables.accessKey, id));
  }

  managedPolicy(name: string): SharedPolicy | undefined {
    return this.#remembered(this.#policies, name, (view) =>
      readRecord(view, recordTables.policy, name),
    );
  }

  /** Who vouches for callers, by name. */
  identityProvider(name: string): IdentityProvider | undefined {
    return this.#remembered(this.#providers, name, (view) =>
      readRecord(view, recordTables.identityProvider, name),
    );
  }

  /** The same, by how its tokens or certificates name it. */
  identityProviderOf(issuer: string): IdentityProvider | undefined {
    const found = readRecord(this.#view(), recordTables.identityIssuer, issuerId(issuer));
    return found && this.identityProvider(found.provider);
  }

  accessToken(id: string): AccessTokenRecord | undefined {
    return this.#remembered(this.#tokens, id, (view) =>
      readRecord(view, recordTables.accessToken, id),
    );
  }

  /** By the principal's `shareOf`. */
  consoleRevocations(id: string): ConsoleRevocations | undefined {
    return this.#remembered(this.#revocations, id, (view) =>
      readRecord(view, recordTables.consoleRevocations, id),
    );
  }

  /** Whether somebody besides the administrator of the configuration file looks after access. */
  isAdministratorReplaced(): boolean {
    return readRecord(this.#view(), recordTables.firstStart, administratorReplaced) !== undefined;
  }

  /** The regions whose requests this one accepts. */
  standsInFor(): readonly string[] {
    const view = this.#view();
    this.#forgetOld(view.counters().recordRevision ?? 0);
    this.#standsInFor ??= readRecord(view, recordTables.standIn, standInId)?.regions ?? [];
    return this.#standsInFor;
  }

  /** By its complete ARN in this region. */
  secretWithArn(arn: string): SecretRecord | undefined {
    const secret = this.#view().secret(arn.slice(arn.lastIndexOf(":") + 1, -"-xxxxxx".length));
    return secret?.arn === arn ? secret : undefined;
  }

  /** The policy that is attached to a secret; `kept` of one that is gone. */
  resourcePolicy(secret: SecretRecord, kept: string | undefined): AttachedPolicy | undefined {
    const { name, hasResourcePolicy, policyPrincipals: named } = secret;
    if (hasResourcePolicy !== true) return undefined;
    const text = kept ?? this.#view().resourcePolicy(name);
    if (text === undefined) return undefined;
    return { ...this.compiled("resource policy", text, "resource"), named };
  }

  /** Whose the credential with this public id is, as long as it is good. */
  holderOf(credential: string, now: EpochMs): string | undefined {
    const kept = this.accessKey(credential) ?? this.accessToken(credential);
    if (kept === undefined) {
      return holderOfIdentity(credential, now, (name) => this.identityProvider(name));
    }
    return kept.active && (kept.expiresAt ?? Infinity) > now ? kept.principal : undefined;
  }

  /**
   * A policy was checked when it was put. One that this release cannot read may deny something: it
   * is taken for one that denies everything.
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

  #remembered<Found>(
    memory: LruCache<string, Found | "none">,
    id: string,
    read: (view: RecordsView) => Found | undefined,
  ): Found | undefined {
    const view = this.#view();
    this.#forgetOld(view.counters().recordRevision ?? 0);
    const known = memory.get(id);
    if (known !== undefined) return known === "none" ? undefined : known;
    const found = read(view);
    memory.set(id, found ?? "none");
    return found;
  }

  #forgetOld(revision: number): void {
    if (revision !== this.#revision) this.#standsInFor = undefined;
    if (this.#revision === revision) return;
    this.#revision = revision;
    const caches = [this.#principals, this.#keys, this.#tokens, this.#providers, this.#policies];
    for (const cache of [...caches, this.#revocations]) cache.clear();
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
    };
  }
}

function denyingAll(kind: PolicyKind): CompiledPolicy {
  const whom = kind === "resource" || kind === "trust" ? { Principal: "*" } : {};
  const what = kind === "trust" ? {} : { Resource: "*" };
  const statement = { Effect: "Deny", ...whom, Action: "*", ...what };
  const compilation = compilePolicy(JSON.stringify({ Statement: statement }), kind);
  assert(compilation.ok, "the policy that denies everything is one");
  return compilation.policy;
}

// What a principal is at this moment: the policies that have a say about it, or that it has lost
// what it signed in with.

export interface EffectivePolicies {
  readonly identity: readonly AttachedPolicy[];
  readonly boundary: AttachedPolicy | undefined;
  readonly tags: readonly FactTag[];
  /** What a session was limited to when it was begun. */
  readonly session?: readonly AttachedPolicy[] | undefined;
  /** Of a session, its role's. */
  readonly roleArn?: string | undefined;
}

/**
 * `revoked`: it lost what it signed in with. `expired`: that was good for a while only. `unknown`:
 * of a kind that only a newer release has.
 */
type InvalidPrincipal = "expired" | "revoked" | "unknown";

/** By which a value would leave the region, or somebody would be somebody else. */
export const neverImplied = [
  "secretsmanager:GetSecretValue",
  "secretsmanager:BatchGetSecretValue",
  "holdfast:GetOrphan",
  "sts:AssumeRole",
];

/**
 * The administrator of the configuration file has one policy, which allows everything but to read
 * values. As with anybody else, a policy of a secret may still deny.
 */
const administrator = { name: "Administrator", policy: allowingAllBut(neverImplied) };

export function effectivePolicies(
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): EffectivePolicies | InvalidPrincipal {
  const end = principal.console && endOfGrant(principal.console, principal, known, now);
  return end ?? policiesByKind(principal, known, now);
}

function policiesByKind(
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): EffectivePolicies | InvalidPrincipal {
  switch (principal.kind) {
    case "administrator":
      return isSpent(principal, known, now) ? "revoked" : asAdministrator(principal, known);
    case "session":
      return inSession(principal, known, now);
    case "user":
      return asUser(principal, known, now);
    case "web_identity":
      return principal.token && isTrusted(principal.token.identity, known) ? noPolicies : "revoked";
    // What a node may is asked before, and a newer release has kinds that are not known here.
    case "node":
    default:
      return "unknown";
  }
}

const noPolicies: EffectivePolicies = { identity: [], boundary: undefined, tags: [] };

function isTrusted({ provider, providerCreatedAt }: WebIdentity, known: KnownPrincipals): boolean {
  return known.identityProvider(provider)?.createdAt === providerCreatedAt;
}

function endOfGrant(
  grant: ConsoleGrant,
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): "expired" | "revoked" | undefined {
  if (grant.expiresAt <= now) return "expired";
  if (isRevoked(grant, known.consoleRevocations(shareOf(principal)))) return "revoked";
  if (grant.sessionsEnded !== sessionsEndedOf(principal, known)) return "revoked";
  // A role session from single sign-on ends with its binding.
  const { credential = "" } = principal;
  const isIdentity = credential.startsWith("identity:");
  if (isIdentity && known.holderOf(credential, now) === undefined) return "revoked";
  return grant.parent && endOfGrant(grant.parent, principal, known, now);
}

export function isRevoked(
  grant: Pick<ConsoleGrant, "id" | "issuedAt">,
  revocations: ConsoleRevocations | undefined,
): boolean {
  if (revocations === undefined) return false;
  const { revoked, issuedThrough } = revocations;
  return grant.issuedAt <= issuedThrough || revoked.some(({ id }) => id === grant.id);
}

/**
 * A count that rises whenever the principal's console credentials end: with its sessions, or with a
 * deactivation of the token that signed in. Zero for a role session, which carries its own count.
 */
export function sessionsEndedOf({ arn, credential }: Principal, known: KnownPrincipals): number {
  const token = credential === undefined ? undefined : known.accessToken(credential);
  return (known.principal(idOf(arn))?.record.sessionsEnded ?? 0) + (token?.deactivations ?? 0);
}

function asUser(
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): EffectivePolicies | InvalidPrincipal {
  const { credential, userId } = principal;
  const id = credential === undefined ? idOf(principal.arn) : known.holderOf(credential, now);
  const found = id === undefined ? undefined : known.principal(id);
  if (found === undefined || found.record.uniqueId !== userId) return "revoked";
  if (found.record.disabled) return "revoked";
  const { identity, boundary, record } = found;
  return { identity, boundary, tags: record.tags };
}

/**
 * Whoever shall read values with these credentials is granted it as a user of the same name: the
 * policies of that user count too. One under a permissions boundary grants nothing.
 */
function asAdministrator(principal: Principal, known: KnownPrincipals): EffectivePolicies {
  const granted = known.principal(idOf(principal.arn));
  const isNamesake = granted?.record.arn === principal.arn;
  const counts = isNamesake && !granted.record.disabled && granted.boundary === undefined;
  const identity = [administrator, ...(counts ? granted.identity : [])];
  return { identity, boundary: undefined, tags: [] };
}

/**
 * Of a session, what its role is now. What a record names for later outlives the session, as long
 * as there is the role: it may still no more than the session did.
 */
function inSession(
  { credential, session }: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): EffectivePolicies | InvalidPrincipal {
  const role = session && stillThere(session.role, known);
  if (session === undefined || role === undefined) return "revoked";
  const end = credential === undefined ? undefined : endOf(session, known, now);
  if (end !== undefined) return end;
  const { tags = [] } = session;
  return {
    identity: role.identity,
    boundary: role.boundary,
    tags: mergedTags(role.record.tags, tags),
    session: sessionPolicies(session, known),
    roleArn: role.record.arn,
  };
}

/** A managed policy that has been deleted denies everything: it may have had a Deny. */
function sessionPolicies(
  { policy, managedPolicies = [] }: Session,
  known: KnownPrincipals,
): readonly AttachedPolicy[] {
  const managed = managedPolicies.map(({ name, createdAt }: SessionPolicy) => {
    const found = known.managedPolicy(name);
    return known.compiled(name, found?.createdAt === createdAt ? found.document : "", "identity");
  });
  if (policy === undefined) return managed;
  return [known.compiled("session policy", policy, "session"), ...managed];
}

/** Those of the session take the place of those of the role with the same key. */
function mergedTags(ofRole: readonly AccessTag[], given: readonly FactTag[]): readonly FactTag[] {
  const replaced = new Set(given.map(({ key }) => key?.toLowerCase()));
  return [...ofRole.filter(({ key }) => !replaced.has(key.toLowerCase())), ...given];
}

export function endOf(
  session: Session,
  known: KnownPrincipals,
  now: EpochMs,
): "expired" | "revoked" | undefined {
  if (session.expiresAt <= now) return "expired";
  return isSessionRevoked(session, known) ? "revoked" : undefined;
}

/** Whether the session was ended early: with its role, or with anything that started it. */
export function isSessionRevoked(
  { role, begunBy = [], webIdentity, signIn }: Session,
  known: KnownPrincipals,
): boolean {
  const isUnchanged = (then: SessionRole): boolean => {
    const found = stillThere(then, known);
    return found !== undefined && (found.record.sessionsEnded ?? 0) === then.sessionsEnded;
  };
  if (webIdentity !== undefined && !isTrusted(webIdentity, known)) return true;
  if (signIn !== undefined && isSignInRevoked(signIn, known)) return true;
  return !isUnchanged(role) || !begunBy.every(isUnchanged);
}

function isSignInRevoked({ binding, console }: SignIn, known: KnownPrincipals): boolean {
  const bindings = binding && known.identityProvider(binding.provider)?.identities;
  if (binding !== undefined && bindings?.some(({ id }) => id === binding.id) !== true) return true;
  const revocations = console && known.consoleRevocations(console.share);
  return console?.grants.some((grant) => isRevoked(grant, revocations)) === true;
}

function stillThere(
  { id, uniqueId }: Pick<SessionRole, "id" | "uniqueId">,
  known: KnownPrincipals,
): KnownPrincipal | undefined {
  const found = known.principal(id);
  const isSame = found?.record.uniqueId === uniqueId && !found.record.disabled;
  return isSame ? found : undefined;
}

/**
 * What the administrator of the configuration file signs in with, if only for the start: until
 * somebody else has taken over, or the time that is said in ISO 8601.
 */
export function oneTimeCredential(until: string | undefined): string {
  return until === undefined ? "one-time" : `one-time until ${until}`;
}

/** Whether it was for the start only, and that is over. */
export function isSpent({ credential }: Principal, known: KnownPrincipals, now: EpochMs): boolean {
  if (credential === undefined) return false;
  const [isOneTime, until] = /^one-time(?: until (.+))?$/.exec(credential) ?? [];
  if (isOneTime === undefined) return false;
  return known.isAdministratorReplaced() || (until !== undefined && Date.parse(until) <= now);
}

/** Of whom a record names that was written for later: whatever it signed in with then. */
const idOf = remembering(recordNamed);

function allowingAllBut(actions: readonly string[]): CompiledPolicy {
  const statement = { Effect: "Allow", NotAction: actions, Resource: "*" };
  const compilation = compilePolicy(JSON.stringify({ Statement: statement }), "identity");
  assert(compilation.ok, "the administrator's policy is one");
  return compilation.policy;
}
