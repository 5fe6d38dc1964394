// Builds `userIdentity`, the part of an audit record that says who made the request.
import type { SessionContext, UserIdentity } from "../audit/audit-event.ts";
import {
  type Principal,
  type Session,
  federatedPersonOf,
  personId,
  personOf,
} from "../access/principal.ts";
import { oidcProviderArn } from "../access/web-identity.ts";
import { fittingText } from "./audited-parameters.ts";

interface Requester extends Pick<UserIdentity, "accessKeyId" | "invokedBy"> {
  readonly principal?: Principal | undefined;
}

export function identityOf({ principal, accessKeyId, invokedBy }: Requester): UserIdentity {
  if (principal === undefined) return { type: "Unknown", accessKeyId };
  const { arn, account: accountId, session, userId, credential, token, workload } = principal;
  if (token !== undefined) {
    const { audience, subject } = token.identity;
    const userName = fittingText(subject);
    const principalId = `${arn}:${audience}:${userName}`;
    return {
      type: "WebIdentityUser",
      principalId,
      userName,
      identityProvider: arn,
      person: fittingText(personId(token.identity)),
    };
  }
  return {
    type: identityTypeOf(principal),
    principalId: session && userId,
    arn,
    accountId,
    // The public ID of the access key or token, or of the binding of an external identity. It links
    // this record to the one that created the credential.
    accessKeyId: accessKeyId ?? credential,
    invokedBy,
    signedForRegion: principal.signedFor,
    person: principal.kind === "node" ? undefined : personOf(principal),
    personName: federatedPersonOf(principal)?.name ?? principal.serviceTokenName,
    setUpBy: principal.setUpBy,
    sessionContext: session && contextOf(session, accountId),
    userName: workload && fittingText(workload.subject),
    identityProvider: workload && oidcProviderArn(accountId, workload.issuer),
  };
}

function contextOf(session: Session, accountId: string): SessionContext {
  const { role, issuedAt, sourceIdentity, webIdentity } = session;
  const { id, uniqueId: principalId } = role;
  const arn = `arn:aws:iam::${accountId}:${id}`;
  const userName = id.slice(id.indexOf("/") + 1);
  return {
    sessionIssuer: { type: "Role", principalId, arn, accountId, userName },
    attributes: { creationDate: new Date(issuedAt).toISOString(), mfaAuthenticated: "false" },
    sourceIdentity,
    startedBy: session.begunBy?.[0] && session.begunBy.map((each) => each.id),
    webIdFederationData: webIdentity && {
      federatedProvider: oidcProviderArn(accountId, webIdentity.issuer),
      attributes: { sub: fittingText(webIdentity.subject), aud: webIdentity.audience },
    },
  };
}

/** CloudTrail's `userIdentity.type`. */
function identityTypeOf({ arn, kind }: Principal): string {
  if (kind === "node") return "AWSService";
  if (arn.includes(":assumed-role/")) return "AssumedRole";
  if (arn.includes(":role/")) return "Role";
  return arn.endsWith(":root") ? "Root" : "IAMUser";
}
