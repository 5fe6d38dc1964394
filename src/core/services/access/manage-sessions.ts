// Operations that issue temporary credentials: role sessions, and those of a person's sign-in.
import type { ContextTag } from "../../access/access-attributes.ts";
import { recordNamed } from "../../access/policy-principal.ts";
import {
  type Principal,
  type Session,
  type SessionPolicy,
  type SessionRole,
  quotaKeyOf,
  type SignIn,
  federatedPersonOf,
} from "../../access/principal.ts";
import { refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { epochMs } from "../../../base/ids.ts";
import type { PrincipalRecord, SessionKey } from "../../../generated/record-types.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { completeTags, requireDistinctKeys } from "../request-tags.ts";
import type { KnownPrincipals } from "../authorization/known-principals.ts";
import { entityId, entityNamed, parseEntity, type EntityName } from "../entity-names.ts";
import { sessionCredentials, sessionPrincipal, userCredentials } from "./session-credentials.ts";
import { withSessionClaims } from "./web-session.ts";
import { findFirstCredential, sessionsEndedOf } from "../authorization/effective-policies.ts";
import { bindingIn, identityExpiry } from "../authorization/outside-identity.ts";
import { isOnHold } from "../../storage/recovery-hold.ts";
import { iamName } from "../../../base/arn.ts";
import { without } from "../../../base/objects.ts";
import { unlessEmpty } from "../../../base/unless-empty.ts";

const defaultSeconds = 3_600;
/** The maximum duration of a session started from another session (AWS: role chaining). */
const maxChainedSeconds = 3_600;
/** Bounds the length of a role chain, because every request looks up each role in it. */
export const maxChainLength = 5;

export const assumeRole: Handler<"AssumeRole"> = (call, request) =>
  beginSession(call, withInherited(request, call.caller.principal.session));

/** Authorized by the trust policy alone, by a statement that names the token's provider. */
export const assumeRoleWithWebIdentity: Handler<"AssumeRoleWithWebIdentity"> = async (
  call,
  request,
) => {
  const { arn, token, person } = call.caller.principal;
  const claimed = withSessionClaims(request, token?.claims ?? new Map());
  const begun = await beginSession(call, claimed);
  call.deps.access.sightings.noteToken(person, recordNamed(begun.assumedRoleArn ?? ""));
  const { subject, audience } = token?.identity ?? {};
  return { ...begun, subject, audience, provider: arn };
};

type SessionRequest = RequestOf<"AssumeRole">;
async function beginSession(
  call: OperationCall,

  request: SessionRequest,
): Promise<ResponseOf<"AssumeRole">> {
  const { entropy, identity, access } = call.deps;
  const target = parseEntity(identity.account, "role", request.role);

  const role = usableRole(access.known, target);

  if (role === undefined) throw refuseCall("entity_not_found", target);

  const session = newSession(call, role, request);
  const sharedKey = sharedKeyFor(call, session);
  const credentials = sessionCredentials(session, { keyring: call.keyring, entropy, sharedKey });
  const assumed = sessionPrincipal(identity.account, session, credentials.accessKeyId);
  return {
    ...credentials,
    expiresDate: session.expiresAt,
    assumedRoleArn: assumed.arn,
    assumedRoleId: assumed.userId,
    sourceIdentity: session.sourceIdentity,
  };
}

/** Gives a person's sign-in an access key, which has the same rights and ends with the sign-in. */
export const getSignOnCredentials: Handler<"GetSignOnCredentials"> = async (call) => {
  const { principal } = call.caller;
  const { clock, entropy, access } = call.deps;
  if (principal.session?.person?.signOn === undefined) return issueToUser(call);
  const expiresAt = epochMs(
    Math.min(principal.session.expiresAt, clock.now() + defaultSeconds * 1_000),
  );
  const session = { ...principal.session, expiresAt, signIn: signInOf(principal, access.known) };
  const issued = sessionCredentials(session, { keyring: call.keyring, entropy });
  return { ...without(issued, "token"), expiresDate: expiresAt };
};

/**
 * The credentials authenticate the caller's own principal, which keeps the ID of its token. Every
 * decision looks that token and its user up again, so whatever revokes either ends them at once.
 */
function issueToUser(call: OperationCall): ResponseOf<"GetSignOnCredentials"> {
  const { principal } = call.caller;
  const { clock, entropy, access } = call.deps;
  const { known } = access;
  const { credential, console: parent } = principal;
  if (credential === undefined || !isPersonSignedIn(principal, known)) {
    throw refuseCall("not_signed_on", {});
  }
  const issuedAt = clock.now();
  const expiresAt = Math.min(
    issuedAt + defaultSeconds * 1_000,
    known.accessToken(credential)?.expiresAt ?? identityExpiry(credential) ?? Infinity,
    parent?.expiresAt ?? Infinity,
  );
  const id = Buffer.from(entropy.bytes(12)).toString("base64url");
  const sessionsEnded = sessionsEndedOf(principal, known);
  const grant = { kind: "aws", id, issuedAt, expiresAt, sessionsEnded, parent } as const;
  const user = { ...principal, console: grant };
  const issued = userCredentials(user, { keyring: call.keyring, entropy });
  return { ...without(issued, "token"), expiresDate: epochMs(expiresAt) };
}

/** A role and a service token are programs. Temporary credentials are no sign-in of their own. */
function isPersonSignedIn({ kind, arn, console }: Principal, known: KnownPrincipals): boolean {
  const record = kind === "user" ? known.principal(recordNamed(arn))?.record : undefined;
  return record?.kind === "user" && record.serviceToken === undefined && console?.kind !== "aws";
}

/** The shared key to encrypt the session with. Undefined if only this region may accept it. */
function sharedKeyFor({ deps }: OperationCall, { signIn }: Session): SessionKey | undefined {
  const { view } = deps.group;
  // Sign-outs are not replicated, so another region could not detect that the session is revoked.
  if (signIn?.console !== undefined) return undefined;
  if (isOnHold(view)) return undefined;
  const key = deps.access.known.sessionKey();
  // Until it is linked again, a restored region accepts callers that other regions have revoked, so
  // it must not issue sessions that they accept.
  return key?.recoveries === view.forgottenTimes().length ? key : undefined;
}

function newSession(call: OperationCall, role: PrincipalRecord, request: SessionRequest): Session {
  const { principal } = call.caller;
  const { durationSeconds = defaultSeconds, sessionName: name, policy, sourceIdentity } = request;
  const tags = completeTags(request.tags ?? []);
  requireDistinctKeys(tags);
  const begunBy = initiatorsOf(principal, call.deps.access.known);
  requireShortChain(begunBy, durationSeconds, principal);
  requireWithinMaximum(role, durationSeconds);
  const issuedAt = call.deps.clock.now();
  // A role has its own permissions, without the grants to the person who assumes it.
  const person = federatedPersonOf(principal);
  return {
    name,
    role: sessionRoleOf(role),
    policy,
    managedPolicies: unlessEmpty(request.policyArns?.map((arn) => managedPolicy(call, arn))),
    begunBy,
    issuedAt,
    expiresAt: epochMs(issuedAt + durationSeconds * 1_000),
    tags: unlessEmpty(tags),
    transitiveTagKeys: unlessEmpty(transitiveKeysOf(request)),
    sourceIdentity,
    webIdentity: principal.token?.identity ?? principal.session?.webIdentity,
    signIn: signInOf(principal, call.deps.access.known),
    person: person && without(person, "signOn"),
  };
}

/** A chained session inherits the first sign-in of its chain. */
function signInOf(principal: Principal, known: KnownPrincipals): SignIn | undefined {
  const inherited = principal.session?.signIn;
  const binding = bindingIn(principal.credential) ?? inherited?.binding;
  const grants = [];
  for (let grant = principal.console; grant !== undefined; grant = grant.parent) {
    grants.push({ id: grant.id, issuedAt: grant.issuedAt });
  }
  const own = grants.length === 0 ? undefined : { share: quotaKeyOf(principal), grants };
  const console = inherited?.console ?? own;
  const credential = findFirstCredential(principal, known);
  return (credential ?? binding ?? console) ? { credential, binding, console } : undefined;
}

/** Looks up a policy by name or ARN. Throws `policy_malformed` if there is none, as AWS does. */
function managedPolicy({ deps }: OperationCall, named: string): SessionPolicy {
  const isOurs =
    named.startsWith(`arn:aws:iam::${deps.identity.account}:policy/`) ||
    deps.access.known.managedPolicy(iamName(named))?.arn === named;
  const name = isOurs ? iamName(named) : named;
  const isName = entityNamed(deps.identity.account, `policy/${name}`) !== undefined;
  const found = isName ? deps.access.known.managedPolicy(name) : undefined;
  if (found !== undefined) return { name, createdAt: found.createdAt };
  const problem = `Policy ${named} does not exist or is not attachable.`;
  throw refuseCall("policy_malformed", { problems: [problem] });
}

/** Matches keys to tags case-insensitively, and returns them as spelled in the tags. */
function transitiveKeysOf({ tags = [], transitiveTagKeys = [] }: SessionRequest): string[] {
  const keys = transitiveTagKeys.map((wanted) => {
    const found = tags.find(({ key }) => isSameKey(key, wanted))?.key;
    if (found !== undefined) return found;
    throw invalid("The specified transitive tag key must be included in the requested tags");
  });
  return [...new Set(keys)];
}

function isSameKey(one: string | undefined, other: string | undefined): boolean {
  return one?.toLowerCase() === other?.toLowerCase();
}

/** A chained session keeps its parent's source identity and transitive tags, unchanged. */
export function withInherited<Request extends Partial<SessionRequest>>(
  request: Request,
  parent: Session | undefined,
): Request {
  if (parent === undefined) return request;
  const { sourceIdentity = request.sourceIdentity, transitiveTagKeys: keys = [] } = parent;
  if ((request.sourceIdentity ?? sourceIdentity) !== sourceIdentity) {
    throw invalid("The source identity is already set for this assume role session");
  }
  const { tags = [], transitiveTagKeys = [] } = request;
  const isInherited = ({ key }: ContextTag): boolean => keys.some((each) => isSameKey(each, key));
  if (tags.some(isInherited)) {
    throw invalid("A session tag has the key of a transitive tag of the calling session");
  }
  const inherited = completeTags(parent.tags ?? []).filter(isInherited);
  return {
    ...request,
    sourceIdentity,
    tags: unlessEmpty([...inherited, ...tags]),
    transitiveTagKeys: unlessEmpty([...keys, ...transitiveTagKeys]),
  };
}

function invalid(violation: string): RefusedError {
  return refuseCall("validation_failed", { violations: [violation] });
}

function usableRole(known: KnownPrincipals, target: EntityName): PrincipalRecord | undefined {
  const record = known.principal(entityId(target))?.record;
  return record?.disabled === false ? record : undefined;
}

/** The caller and the principals before it in the chain. Revoking any of them ends the session. */
function initiatorsOf(
  { arn, session, token }: Principal,
  known: KnownPrincipals,
): readonly SessionRole[] {
  if (token !== undefined) return [];
  if (session !== undefined) return [session.role, ...(session.begunBy ?? [])];
  const record = known.principal(recordNamed(arn))?.record;
  return record === undefined ? [] : [sessionRoleOf(record)];
}

export function sessionRoleOf(record: PrincipalRecord): SessionRole {
  const { uniqueId, sessionsEnded = 0 } = record;
  return { id: entityId(record), uniqueId, sessionsEnded };
}

function requireWithinMaximum({ maxSessionSeconds }: PrincipalRecord, seconds: number): void {
  if (seconds <= (maxSessionSeconds ?? Infinity)) return;
  throw refuseCall("validation_failed", {
    violations: ["The requested DurationSeconds exceeds the MaxSessionDuration set for this role."],
  });
}

function requireShortChain(
  begunBy: readonly SessionRole[],
  durationSeconds: number,
  { session }: Principal,
): void {
  if (begunBy.length > maxChainLength) {
    throw refuseCall("access_limit", { what: "chained_roles", limit: maxChainLength });
  }
  if (session === undefined || durationSeconds <= maxChainedSeconds) return;
  throw refuseCall("validation_failed", {
    violations: [
      "The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role " +
        "chaining",
    ],
  });
}
