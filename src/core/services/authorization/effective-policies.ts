// The policies that apply to a principal now, or why its credential is no longer valid.
import { neverImplied, onlyForPeople } from "../../../contract/action-sets.ts";
import { compilePolicy, type CompiledPolicy } from "../../access/compiled-policy.ts";
import type { AttachedPolicy } from "../../access/decide.ts";
import { assert } from "../../../base/assert.ts";
import type { EpochMs } from "../../../base/ids.ts";
import type { ConsoleRevocations, AccessTag } from "../../../generated/record-types.ts";
import type { ContextTag } from "../../access/access-attributes.ts";
import {
  federatedPersonOf,
  quotaKeyOf,
  type ConsoleGrant,
  type Principal,
  type Session,
  type SessionPolicy,
  type SessionRole,
  type SignIn,
  personOfSession,
  recordIdOf,
  type FederatedPerson,
} from "../../access/principal.ts";
import type { WebIdentity } from "../../access/web-identity.ts";
import type { KnownPrincipal, KnownPrincipals, GrantedPolicy } from "./known-principals.ts";
import { isTemporaryCredentialSpent } from "./temporary-administrators.ts";

export interface EffectivePolicies {
  /** With the grants that are in force. */
  readonly identity: readonly (AttachedPolicy | GrantedPolicy)[];
  readonly boundary: AttachedPolicy | undefined;
  readonly tags: readonly ContextTag[];
  /** The session policies, which limit the session to what was requested when it started. */
  readonly session?: readonly AttachedPolicy[] | undefined;
  /** For a service token: its grant and that grant's shares. Nothing else allows it anything. */
  readonly confinedTo?: readonly AttachedPolicy[] | undefined;
  /** For a session: the ARN of its role. */
  readonly roleArn?: string | undefined;
}

/**
 * `revoked`: the credential or principal is no longer valid. `expired`: the credential's lifetime
 * is over. `unknown`: policies cannot be determined for this kind of principal.
 */
type InvalidPrincipal = "expired" | "revoked" | "unknown";

/**
 * The built-in policy of the configuration file's administrator allows everything except
 * `neverImplied`. A resource policy can still deny, as for any other principal.
 */
const administrator = {
  name: "Administrator",
  policy: builtIn({ Effect: "Allow", NotAction: neverImplied }),
};

/** These actions need no Allow, because they are meant for every person. A program is no person. */
const serviceTokenLimits = {
  name: "service token",
  policy: builtIn({ Effect: "Deny", Action: onlyForPeople }),
};

export function effectivePolicies(
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): EffectivePolicies | InvalidPrincipal {
  const person = federatedPersonOf(principal);
  if (person !== undefined && known.isPersonDisabled(person)) return "revoked";
  const end = principal.console && grantEndReason(principal.console, principal, known, now);
  return end ?? policiesByKind(principal, known, now);
}

function policiesByKind(
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): EffectivePolicies | InvalidPrincipal {
  switch (principal.kind) {
    case "administrator":
      return isTemporaryCredentialSpent(principal, known, now)
        ? "revoked"
        : administratorPolicies(principal, known, now);
    case "session":
      return roleSessionPolicies(principal, known, now);
    case "user":
      return userPolicies(principal, known, now);
    case "web_identity":
      return principal.token && isTrusted(principal.token.identity, known) ? noPolicies : "revoked";
    // Nodes are authorized before policies are consulted. A newer release may add other kinds.
    case "node":
    default:
      return "unknown";
  }
}

const noPolicies: EffectivePolicies = { identity: [], boundary: undefined, tags: [] };

function isTrusted({ provider, providerCreatedAt }: WebIdentity, known: KnownPrincipals): boolean {
  return known.identityProvider(provider)?.createdAt === providerCreatedAt;
}

function grantEndReason(
  grant: ConsoleGrant,
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): "expired" | "revoked" | undefined {
  if (grant.expiresAt <= now) return "expired";
  if (isRevoked(grant, known.consoleRevocations(quotaKeyOf(principal)))) return "revoked";
  if (grant.sessionsEnded !== sessionsEndedOf(principal, known)) return "revoked";
  if (isPersonRevoked(principal.person, known)) return "revoked";
  // A role session from single sign-on is revoked when its binding is removed.
  const { credential = "" } = principal;
  const isIdentity = credential.startsWith("identity:");
  if (isIdentity && known.holderOf(credential, now) === undefined) return "revoked";
  return grant.parent && grantEndReason(grant.parent, principal, known, now);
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
 * A revocation counter for the principal's console credentials. It increases when the principal's
 * sessions are revoked, or the token that it authenticated with is deactivated. Zero for a role
 * session, which carries its own counter.
 */
export function sessionsEndedOf({ arn, credential }: Principal, known: KnownPrincipals): number {
  const token = credential === undefined ? undefined : known.accessToken(credential);
  return (
    (known.principal(recordIdOf(arn))?.record.sessionsEnded ?? 0) + (token?.deactivations ?? 0)
  );
}

function userPolicies(
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): EffectivePolicies | InvalidPrincipal {
  const found = userOf(principal, known, now);
  if (found === undefined || found.record.uniqueId !== principal.userId) return "revoked";
  if (found.record.disabled) return "revoked";
  const { boundary, record } = found;
  const { tags, serviceToken } = record;
  if (serviceToken === undefined) {
    return { identity: withGrants(found, principal, known, now), boundary, tags };
  }
  // Its other policies stay for the sake of their Deny statements.
  const confinedTo = found.grants.filter(
    ({ grant, through }) =>
      (through?.parent ?? grant).id === serviceToken.grantId && (grant.expiresAt ?? Infinity) > now,
  );
  const identity = [...confinedTo, ...found.identity, serviceTokenLimits];
  return { identity, boundary, tags, confinedTo };
}

function userOf(
  { arn, credential, memberOf }: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): KnownPrincipal | undefined {
  if (memberOf !== undefined) return known.memberOf(memberOf);
  const id = credential === undefined ? recordIdOf(arn) : known.holderOf(credential, now);
  return id === undefined ? undefined : known.principal(id);
}

/** Grants from access requests come last, so a decision names one only if it depends on it. */
function withGrants(
  { identity, grants: own }: KnownPrincipal,
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): EffectivePolicies["identity"] {
  const signedOn = known.signOnGrants(federatedPersonOf(principal));
  const grants = signedOn.length === 0 ? own : [...own, ...signedOn];
  if (grants.length === 0) return identity;
  const all: (AttachedPolicy | GrantedPolicy)[] = [...identity];
  for (const isRequested of [false, true]) {
    for (const each of grants) {
      const { grant } = each;
      if (grant.isRequested === isRequested && (grant.expiresAt ?? Infinity) > now) all.push(each);
    }
  }
  return all;
}

/**
 * The administrator also gets the policies of the user with the same ARN, which is how it can be
 * allowed to read values. A user that is disabled or has a permissions boundary adds nothing.
 */
function administratorPolicies(
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): EffectivePolicies {
  const granted = known.principal(recordIdOf(principal.arn));
  const hasSameArn = granted?.record.arn === principal.arn;
  const counts = hasSameArn && !granted.record.disabled && granted.boundary === undefined;
  const identity = [administrator, ...(counts ? withGrants(granted, principal, known, now) : [])];
  return { identity, boundary: undefined, tags: [] };
}

/**
 * A session has its role's current policies, limited by its session policies. A session stored in a
 * record for later use has no credential: it stays valid while the role exists and is enabled.
 */
function roleSessionPolicies(
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): EffectivePolicies | InvalidPrincipal {
  const { credential, session } = principal;
  const role = session && activePrincipal(session.role, known);
  if (session === undefined || role === undefined) return "revoked";
  const end = credential === undefined ? undefined : sessionEndReason(session, known, now);
  if (end !== undefined) return end;
  const { tags = [] } = session;
  return {
    identity: withGrants(role, principal, known, now),
    boundary: role.boundary,
    tags: mergedTags(role.record.tags, tags),
    session: sessionPolicies(session, known),
    roleArn: role.record.arn,
  };
}

/** A managed policy that has been deleted denies everything, because it may have had a Deny. */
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

/** Session tags override role tags with the same key, ignoring case. */
function mergedTags(
  roleTags: readonly AccessTag[],
  given: readonly ContextTag[],
): readonly ContextTag[] {
  const replaced = new Set(given.map(({ key }) => key?.toLowerCase()));
  return [...roleTags.filter(({ key }) => !replaced.has(key.toLowerCase())), ...given];
}

export function sessionEndReason(
  session: Session,
  known: KnownPrincipals,
  now: EpochMs,
): "expired" | "revoked" | undefined {
  if (session.expiresAt <= now) return "expired";
  return isSessionRevoked(session, known) ? "revoked" : undefined;
}

/** Whether the session was revoked, through its role or through anything that started it. */
export function isSessionRevoked(session: Session, known: KnownPrincipals): boolean {
  const { role, begunBy = [], webIdentity, signIn } = session;
  const isUnchanged = (then: SessionRole): boolean => {
    const found = activePrincipal(then, known);
    return found !== undefined && (found.record.sessionsEnded ?? 0) === then.sessionsEnded;
  };
  if (webIdentity !== undefined && !isTrusted(webIdentity, known)) return true;
  if (signIn !== undefined && isSignInRevoked(signIn, known)) return true;
  if (isPersonRevoked(personOfSession(session), known)) return true;
  return !isUnchanged(role) || !begunBy.every(isUnchanged);
}

export function isPersonRevoked(
  person: FederatedPerson | undefined,
  known: KnownPrincipals,
): boolean {
  return person !== undefined && known.sessionsEndedOfPerson(person) > person.sessionsEnded;
}

/** Returns the ID of the token or access key with which the caller's chain of sessions began. */
export function findFirstCredential(
  { credential, session }: Principal,
  known: KnownPrincipals,
): string | undefined {
  if (session !== undefined) return session.signIn?.credential;
  return credential && (known.accessToken(credential) ?? known.accessKey(credential))?.id;
}

/** A credential that has only expired is not revoked, so what it started goes on. */
export function isCredentialRevoked(id: string | undefined, known: KnownPrincipals): boolean {
  return id !== undefined && (known.accessToken(id) ?? known.accessKey(id))?.active !== true;
}

export function isSignInRevoked(signIn: SignIn, known: KnownPrincipals): boolean {
  const { credential, binding, console } = signIn;
  if (isCredentialRevoked(credential, known)) return true;
  const bindings = binding && known.identityProvider(binding.provider)?.identities;
  if (binding !== undefined && bindings?.some(({ id }) => id === binding.id) !== true) return true;
  const revocations = console && known.consoleRevocations(console.share);
  return console?.grants.some((grant) => isRevoked(grant, revocations)) === true;
}

function activePrincipal(
  { id, uniqueId }: Pick<SessionRole, "id" | "uniqueId">,
  known: KnownPrincipals,
): KnownPrincipal | undefined {
  const found = known.principal(id);
  const isSame = found?.record.uniqueId === uniqueId && !found.record.disabled;
  return isSame ? found : undefined;
}

function builtIn(terms: object): CompiledPolicy {
  const statement = { ...terms, Resource: "*" };
  const compilation = compilePolicy(JSON.stringify({ Statement: statement }), "identity");
  assert(compilation.ok, "a built-in policy compiles");
  return compilation.policy;
}
