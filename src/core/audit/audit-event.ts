// Audit events, for requests and for a node's own actions. They use CloudTrail's field and event
// names where those exist, so that tools for CloudTrail can read them. Only the fields listed here
// are written: never a value, token or key.
import type { NodeId } from "../../base/ids.ts";
import type { Clock } from "../../base/clock.ts";
import { type ServiceEventName, eventSources, holdfast } from "../../contract/service-events.ts";

/** Fields are declared in the order in which they are written. */
export interface AuditEvent {
  /** ISO 8601, with milliseconds. */
  readonly eventTime: string;
  /** Such as `secretsmanager.amazonaws.com`. */
  readonly eventSource: string;
  /** The operation, or what the node did. */
  readonly eventName: string;
  readonly eventType: "AwsApiCall" | "AwsServiceEvent";
  readonly awsRegion: string;
  readonly recipientAccountId: string;
  readonly sourceIPAddress: string;
  readonly userAgent: string;
  readonly userIdentity: UserIdentity;
  /** Filtered by a per-operation allow-list. Null if the request was rejected before that step. */
  readonly requestParameters: AuditFields | null;
  readonly responseElements: AuditFields | null;
  readonly additionalEventData?: AuditFields | undefined;
  /** Absent if the request succeeded. */
  readonly errorCode?: string | undefined;
  readonly errorMessage?: string | undefined;
  readonly requestID: string | null;
  readonly traceparent?: string | undefined;
  readonly eventID: string;
  readonly resources?: readonly AuditedResource[] | undefined;
  readonly readOnly: boolean;
  /** Present if the caller presented a client certificate. */
  readonly tlsDetails?: { readonly clientCertificate: string } | undefined;
  /** The encoded `SourceList` of a compact record, which is written as the field `sources`. */
  readonly sourcesJson?: string | undefined;
}

export type AuditFields = Readonly<Record<string, unknown>>;

export interface UserIdentity {
  /** `Unknown` for an unauthenticated caller. */
  readonly type: string;
  /** For a session: its role's unique ID, a colon, and the session name. */
  readonly principalId?: string | undefined;
  readonly arn?: string | undefined;
  readonly accountId?: string | undefined;
  /** As the request gave it. Not secret, and verified only if authentication succeeded. */
  readonly accessKeyId?: string | undefined;
  /** The region that the request was signed for, if this one is that region's stand-in. */
  readonly signedForRegion?: string | undefined;
  readonly invokedBy?: string | undefined;
  /** Who began the chain of sessions: a principal such as `user/alice`, or `ISSUER#SUBJECT`. */
  readonly person?: string | undefined;
  /** The person's name from single sign-on, or a service token's name and folder. */
  readonly personName?: string | undefined;
  /** For a service token: who received its credential, or chose its workload or destination. */
  readonly setUpBy?: string | undefined;
  readonly sessionContext?: SessionContext | undefined;
  /** For a `WebIdentityUser` or a trusted workload: the token's subject, and its provider's ARN. */
  readonly userName?: string | undefined;
  readonly identityProvider?: string | undefined;
}

/** The role that the caller assumed, and when the session began. */
export interface SessionContext {
  readonly sessionIssuer: {
    readonly type: "Role";
    readonly principalId: string;
    readonly arn: string;
    readonly accountId: string;
    readonly userName: string;
  };
  readonly attributes: { readonly creationDate: string; readonly mfaAuthenticated: "false" };
  readonly sourceIdentity?: string | undefined;
  /** The principals through which the session was started, the nearest first. */
  readonly startedBy?: readonly string[] | undefined;
  /** The token that started the session, or the first of its chain. */
  readonly webIdFederationData?:
    | { readonly federatedProvider: string; readonly attributes: AuditFields }
    | undefined;
}

export interface AuditedResource {
  readonly ARN: string;
  readonly accountId: string;
  readonly type: "AWS::SecretsManager::Secret" | "AWS::KMS::Key";
}

/** The node, region and account that an audit log belongs to. */
export interface TrailHome {
  readonly nodeId: NodeId;
  readonly region: string;
  readonly account: string;
}

export interface ServiceEventDeps extends TrailHome {
  readonly clock: Pick<Clock, "now">;
  readonly uuid: () => string;
}

/** Optional CloudTrail fields that a service event may set. */
export type ServiceEventMembers = Partial<Pick<AuditEvent, "errorMessage" | "requestID">>;

/** These events name their key by `keyId`. */
const keyEvents: ReadonlySet<ServiceEventName> = new Set([
  "RotateKey",
  "DeleteKey",
  "ActivateKeyVersion",
  "RewrapDataKeys",
]);

export function serviceEvent(
  { nodeId, region, account, clock, uuid }: ServiceEventDeps,
  eventName: ServiceEventName,
  additionalEventData?: AuditFields,
  { errorMessage, requestID = null }: ServiceEventMembers = {},
): AuditEvent {
  const source = eventSources[eventName];
  const keyId = keyEvents.has(eventName) ? additionalEventData?.["keyId"] : undefined;
  const keyArn = typeof keyId === "string" && `arn:aws:kms:${region}:${account}:key/${keyId}`;
  return {
    eventTime: new Date(clock.now()).toISOString(),
    eventSource: source,
    eventName,
    eventType: "AwsServiceEvent",
    awsRegion: region,
    recipientAccountId: account,
    sourceIPAddress: source === holdfast ? nodeId : source,
    userAgent: source,
    userIdentity: { type: "AWSService", accountId: account, invokedBy: source },
    requestParameters: null,
    responseElements: null,
    additionalEventData,
    errorMessage,
    requestID,
    eventID: uuid(),
    ...(keyArn && { resources: [{ ARN: keyArn, accountId: account, type: "AWS::KMS::Key" }] }),
    readOnly: false,
  };
}
