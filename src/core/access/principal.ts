// Principals and role sessions: the result of authentication.
import type { ContextTag } from "./access-attributes.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { Claims, WebIdentity } from "./web-identity.ts";
import { memoized, maxCachedCallers } from "../../base/lru-cache.ts";
import { recordNamed } from "./policy-principal.ts";
import type { ServiceToken } from "../../generated/record-types.ts";

export interface Principal {
  /** Such as `arn:aws:iam::000000000000:user/administrator`. */
  readonly arn: string;
  /** The account of the region, twelve digits. */
  readonly account: string;
  /**
   * `administrator`: from the configuration file. `user`: from the region's records. `session`: an
   * assumed role, see `session`. `node`: a node acting on its own, never on a public transport.
   * `web_identity`: the holder of an OIDC token, which can only exchange it for a session.
   */
  readonly kind: "administrator" | "node" | "session" | "user" | "web_identity";
  /** Never reused, even if the name is. Absent for principals that have no record. */
  readonly userId?: string | undefined;
  /**
   * The public ID of the credential. Authorization looks it up again behind the read barrier, so
   * revocation is immediate. Absent for a stored principal, such as the one that configured a
   * rotation.
   */
  readonly credential?: string | undefined;
  /** For a service token, whose ARN has only a digest: the result of `nameServiceToken`. */
  readonly serviceTokenName?: string | undefined;
  /**
   * For a service token: who received its credential, or chose its workload or its sync's
   * destination. What the token reads counts as known to that person.
   */
  readonly setUpBy?: string | undefined;
  /** For a service token that trusts a workload: the claims of the token that it presented. */
  readonly workload?: { readonly issuer: string; readonly subject: string } | undefined;
  /** Set if and only if `kind` is `session`. */
  readonly session?: Session | undefined;
  /** The region that the request was signed for, if this region only stands in for it. */
  readonly signedFor?: string | undefined;
  /** Set if and only if `kind` is `web_identity`. `arn` is then the provider's ARN. */
  readonly token?: { readonly identity: WebIdentity; readonly claims: Claims } | undefined;
  /** Set if what the caller presented was derived from `credential`. Absent if it is stored. */
  readonly console?: ConsoleGrant | undefined;
  /** The federated caller that is bound to this user or role. For a session, see `session`. */
  readonly person?: FederatedPerson | undefined;
  /** Only in a prediction: a user who has nothing but the membership of this group. */
  readonly memberOf?: string | undefined;
}

/** A person or workload as an identity provider knows it. */
export interface FederatedPerson {
  /** Without its scheme. */
  readonly issuer: string;
  readonly subject: string;
  /** An address that is verified and their own. Without one, single sign-on sets the subject. */
  readonly name?: string | undefined;
  /** Their other addresses. These give no right, but a block on one of them applies. */
  readonly claimed?: readonly string[] | undefined;
  /** This person's session revocation marker at the time of authentication. */
  readonly sessionsEnded: number;
  /** From single sign-on. Absent in a role that the person has assumed since. */
  readonly signOn?: SignOn | undefined;
}

export interface SignOn {
  readonly provider: string;
  /** What grants may call the person, such as `group/developers`. */
  readonly names: readonly string[];
  /** The groups are too many for a cookie, so those in the person's record apply. */
  readonly hasRecordedGroups?: true | undefined;
}

/** The person who started the session chain, if an identity provider authenticated them. */
export function federatedPersonOf({ person, session }: Principal): FederatedPerson | undefined {
  return session === undefined ? person : personOfSession(session);
}

export function personOfSession({ person, webIdentity }: Session): FederatedPerson | undefined {
  // A session of release 0.2.0 has only the token's identity.
  if (person !== undefined || webIdentity === undefined) return person;
  return { issuer: webIdentity.issuer, subject: webIdentity.subject, sessionsEnded: 0 };
}

/**
 * The originator of a request's session chain: `ISSUER#SUBJECT`, or the ID of the principal that
 * presented its own credential, such as `user/alice`. The caller cannot choose any part of it.
 */
export function personOf(principal: Principal): string {
  const federated = federatedPersonOf(principal);
  if (federated !== undefined) return personId(federated);
  const { arn, session } = principal;
  return session === undefined ? recordIdOf(arn) : (session.begunBy?.at(-1) ?? session.role).id;
}

/**
 * Every ID by which the originator of a request is known: callers that share one are the same
 * person. Empty if the chain begins with a role's own credential.
 */
export function personIdsOf(principal: Principal): readonly string[] {
  const { arn, session } = principal;
  const first =
    session === undefined ? recordIdOf(arn) : (session.begunBy?.at(-1) ?? session.role).id;
  const federated = federatedPersonOf(principal);
  return [
    ...(first.startsWith("user/") ? [first] : []),
    ...(federated === undefined ? [] : [personId(federated)]),
    ...(federated?.name === undefined ? [] : [`name ${federated.name.toLowerCase()}`]),
  ];
}

export function personId({ issuer, subject }: Pick<FederatedPerson, "issuer" | "subject">): string {
  return `${issuer}#${subject}`;
}

/** The ID of the record that an ARN names, such as `user/alice`. */
export const recordIdOf = memoized(recordNamed, maxCachedCallers);

/** A grant only restricts access: `credential` is still that of the original authentication. */
export interface ConsoleGrant {
  /**
   * `code`: exchanged by `holdfast login --sso` for a token of the kind `cli`. `aws`: a user's
   * temporary AWS credentials, which GetSignOnCredentials issues instead of the console.
   */
  readonly kind: "session" | "link" | "code" | "cli" | "aws";
  readonly id: string;
  readonly issuedAt: number;
  readonly expiresAt: number;
  /** The user's session revocation marker when the grant was issued. */
  readonly sessionsEnded: number;
  /** The grant that it was derived from, and ends with. */
  readonly parent?: ConsoleGrant | undefined;
}

/** The key under which a caller's quotas are counted: all sessions of a role share one. */
export function quotaKeyOf({ arn, session, token }: Principal): string {
  // Anyone can get a token from a public issuer, and must not use up the quota of its other users.
  if (token !== undefined) return `${arn} ${token.identity.subject}`;
  return session?.role.id ?? arn;
}

/** Whether it is a session with a session policy, inline or managed. */
export function hasSessionPolicy({ session }: Principal): boolean {
  return session?.policy !== undefined || session?.managedPolicies !== undefined;
}

// A session has its role's permissions, limited by its session policy if it has one.

export interface Session {
  /** Such as `ci-run-4711`, chosen by the caller. The last part of the session's ARN. */
  readonly name: string;
  readonly role: SessionRole;
  /** The value of `aws:TokenIssueTime`. */
  readonly issuedAt: EpochMs;
  readonly expiresAt: EpochMs;
  /** The JSON of the session policy, if there is one. */
  readonly policy?: string | undefined;
  /** Managed session policies, resolved at each request, in addition to `policy`. Never empty. */
  readonly managedPolicies?: readonly SessionPolicy[] | undefined;
  /** `aws:SourceIdentity`. Chained sessions inherit it. */
  readonly sourceIdentity?: string | undefined;
  /** The keys of the `tags` that chained sessions inherit. */
  readonly transitiveTagKeys?: readonly string[] | undefined;
  /** The token that started it, or the first of its chain. Deleting the provider ends it. */
  readonly webIdentity?: WebIdentity | undefined;
  /** `aws:PrincipalTag/<key>`; each overrides the role's tag with the same key. */
  readonly tags?: readonly ContextTag[] | undefined;
  /**
   * The principals that started it, if any: a user, or the role of a session and that session's
   * starters. Disabling or removing any of them ends it.
   */
  readonly begunBy?: readonly SessionRole[] | undefined;
  /** The sign-in that started the chain. Revoking it ends the session; its expiry does not. */
  readonly signIn?: SignIn | undefined;
  /** The person who started the chain, if an identity provider authenticated them. */
  readonly person?: FederatedPerson | undefined;
}

export interface SignIn {
  /** The ID of the token or access key that authenticated the caller. */
  readonly credential?: string | undefined;
  /** The binding of an identity provider that authenticated the caller. */
  readonly binding?: { readonly provider: string; readonly id: string } | undefined;
  /** The console credentials that the caller presented, and whose revocations list them. */
  readonly console?:
    | {
        /** The principal's `quotaKeyOf`. Issued session tokens have it under this name. */
        readonly share: string;
        readonly grants: readonly Pick<ConsoleGrant, "id" | "issuedAt">[];
      }
    | undefined;
}

/** A managed policy. `createdAt` distinguishes it from a later policy with the same name. */
export interface SessionPolicy {
  readonly name: string;
  readonly createdAt: number;
}

/** A principal as it was when the session began. */
export interface SessionRole {
  /** The ID of its record, such as `role/deployer`. */
  readonly id: string;
  /** Never reused, even if the name is. */
  readonly uniqueId: string;
  /** The principal's session revocation marker when the session began. */
  readonly sessionsEnded: number;
}

/** A session's caller, as AWS names it in policies and in CloudTrail. */
export function sessionCaller(
  account: string,
  { name, role }: Pick<Session, "name" | "role">,
): { readonly arn: string; readonly userId: string } {
  const roleName = role.id.slice(role.id.indexOf("/") + 1);
  return {
    arn: `arn:aws:sts::${account}:assumed-role/${roleName}/${name}`,
    userId: `${role.uniqueId}:${name}`,
  };
}

/** People type an address in any case. Only ASCII is folded, or a Kelvin sign would be a k. */
export function foldedAddress(name: string): string {
  return name.includes("@") ? name.replace(/[A-Z]/g, (letter) => letter.toLowerCase()) : name;
}

/** A person's name in the characters that the name of a session may have. */
export function signOnName(name: string): string {
  return name.replace(/[^\w+=,.@-]/g, "-").slice(0, 64);
}

export const bootstrapDescription = "given at the first start";

/** The state holds only digests of tokens, but these are also in files such as admin.env. */
export function isBootstrapToken({ description }: { readonly description: string }): boolean {
  return description === bootstrapDescription;
}

/** Returns the name under which audit records and histories show a service token. */
export function nameServiceToken({
  name,
  folder,
  kind,
}: Pick<ServiceToken, "name" | "folder" | "kind">): string {
  return `${kind === "sync" ? "sync" : "service token"} ${name} of ${folder}`;
}

/** What others are shown of the person behind a call. */
export function displayName(principal: Principal): string {
  return federatedPersonOf(principal)?.name ?? personOf(principal);
}
