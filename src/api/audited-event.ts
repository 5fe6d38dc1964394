// From a request and what it came to, to its audit record.
import type {
  AuditedResource,
  AuditEvent,
  AuditFields,
  SessionContext,
  UserIdentity,
} from "../audit/audit-event.ts";
import type { Principal, Session } from "../access/principal.ts";
import type { Clock } from "../base/clock.ts";
import type { Entropy } from "../base/entropy.ts";
import { RefusedError } from "../contract/errors/errors.ts";
import type { Origin } from "../services/authorization/caller.ts";
import { decisionIn } from "./auth/refused-sign-ins.ts";
import { internalError, wireStatus } from "./wire-status.ts";
import { fittingText } from "./audited-fields.ts";

export interface EventParts {
  readonly region: string;
  readonly account: string;
  readonly clock: Pick<Clock, "now">;
  readonly entropy: Pick<Entropy, "uuid">;
}

/** What is known of a request, however far it came. */
export interface AuditedRequest extends Origin {
  /** Absent when the request names none that there is. */
  readonly eventName: string | undefined;
  readonly requestId: string;
  readonly principal?: Principal | undefined;
  readonly parameters?: AuditFields | undefined;
  readonly readOnly: boolean;
  /** The statement that allowed it. */
  readonly allowedBy?: string | undefined;
  readonly source: EventSource;
  /** The part of this program that asked, for itself or in the name of `principal`. */
  readonly invokedBy?: EventSource | undefined;
}

/** Whether AWS has the operation. */
export type EventSource =
  | "secretsmanager.amazonaws.com"
  | "kms.amazonaws.com"
  | "sts.amazonaws.com"
  | "holdfast";

export interface RequestOutcome {
  readonly error?: unknown;
  /** In place of an error, when an answer tells of one. */
  readonly refused?: Pick<AuditEvent, "errorCode" | "errorMessage">;
  readonly responseElements?: AuditFields | undefined;
  readonly additionalEventData?: AuditFields | undefined;
  /** ARNs of secrets. */
  readonly secrets?: readonly string[];
}

export function requestEvent(
  parts: EventParts,
  asked: AuditedRequest,
  cameTo: RequestOutcome,
): AuditEvent {
  const { region, account, clock, entropy } = parts;
  const { responseElements = null, secrets, error } = cameTo;
  const { clientCertificate, invokedBy: inside = "" } = asked;
  const { errorCode, errorMessage } = cameTo.refused ?? errorMembers(error);
  return {
    eventTime: timeText(clock.now()),
    eventSource: asked.source,
    eventName: asked.eventName ?? "Unknown",
    eventType: "AwsApiCall",
    awsRegion: region,
    recipientAccountId: account,
    sourceIPAddress: asked.sourceIp ?? inside,
    userAgent: asked.userAgent ?? inside,
    userIdentity: identityOf(asked),
    requestParameters: asked.parameters ?? null,
    responseElements,
    additionalEventData: additionalDataOf(asked, cameTo),
    errorCode,
    errorMessage,
    requestID: asked.requestId,
    eventID: entropy.uuid(),
    resources: resourcesOf(secrets, account),
    readOnly: asked.readOnly,
    tlsDetails: clientCertificate === undefined ? undefined : { clientCertificate },
  };
}

let lastTime = { ms: NaN, text: "" };

/** ISO 8601. A busy node has many events in one millisecond. */
function timeText(ms: number): string {
  if (ms !== lastTime.ms) lastTime = { ms, text: new Date(ms).toISOString() };
  return lastTime.text;
}

function additionalDataOf(
  { allowedBy }: AuditedRequest,
  { additionalEventData, error }: RequestOutcome,
): AuditFields | undefined {
  if (allowedBy !== undefined) return { allowedBy, ...additionalEventData };
  const decisionId = decisionIn(error);
  return decisionId === undefined ? additionalEventData : { decisionId, ...additionalEventData };
}

function identityOf({ principal, accessKeyId, invokedBy }: AuditedRequest): UserIdentity {
  if (principal === undefined) return { type: "Unknown", accessKeyId };
  const { arn, account: accountId, session, userId, credential } = principal;
  return {
    type: identityTypeOf(principal),
    principalId: session && userId,
    arn,
    accountId,
    // The public id of a key or a token, or the binding of an identity of another platform: the
    // trail has what it was made with.
    accessKeyId: accessKeyId ?? credential,
    invokedBy,
    signedForRegion: principal.signedFor,
    sessionContext: session && contextOf(session, accountId),
  };
}

function contextOf({ role, issuedAt }: Session, accountId: string): SessionContext {
  const { id, uniqueId: principalId } = role;
  const arn = `arn:aws:iam::${accountId}:${id}`;
  const userName = id.slice(id.indexOf("/") + 1);
  return {
    sessionIssuer: { type: "Role", principalId, arn, accountId, userName },
    attributes: { creationDate: new Date(issuedAt).toISOString(), mfaAuthenticated: "false" },
  };
}

/** As CloudTrail names them. */
function identityTypeOf({ arn, kind }: Principal): string {
  if (kind === "node") return "AWSService";
  if (arn.includes(":assumed-role/")) return "AssumedRole";
  if (arn.includes(":role/")) return "Role";
  return arn.endsWith(":root") ? "Root" : "IAMUser";
}

function errorMembers(error: unknown): Pick<AuditEvent, "errorCode" | "errorMessage"> {
  if (error === undefined) return {};
  // Of what is no refusal nobody knows what its message holds.
  if (!(error instanceof RefusedError)) return { errorCode: internalError.awsType };
  const { awsType } = wireStatus[error.refusal.code];
  return { errorCode: awsType, errorMessage: fittingText(error.message) };
}

function resourcesOf(
  secrets: readonly string[] = [],
  accountId: string,
): readonly AuditedResource[] | undefined {
  if (secrets.length === 0) return undefined;
  return secrets.map((ARN) => ({ ARN, accountId, type: "AWS::SecretsManager::Secret" }));
}
