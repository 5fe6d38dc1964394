// Audit events, for requests and for a node's own actions. They use CloudTrail's field and event
// names where those exist, so that tools for CloudTrail can read them. Only the fields listed here
// are written: never a value, token or key.
import type { NodeId } from "../base/ids.ts";
import type { Clock } from "../base/clock.ts";

/** Members in the order in which they are written. */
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
  /** By an allow-list for each operation; null when the request did not come so far. */
  readonly requestParameters: AuditFields | null;
  readonly responseElements: AuditFields | null;
  readonly additionalEventData?: AuditFields | undefined;
  /** Absent when the request did what it asked for. */
  readonly errorCode?: string | undefined;
  readonly errorMessage?: string | undefined;
  readonly requestID: string | null;
  readonly eventID: string;
  readonly resources?: readonly AuditedResource[] | undefined;
  readonly readOnly: boolean;
  /** Of callers who came with a certificate of their own. */
  readonly tlsDetails?: { readonly clientCertificate: string } | undefined;
}

export type AuditFields = Readonly<Record<string, unknown>>;

export interface UserIdentity {
  /** `Unknown` for whoever did not prove to be anybody. */
  readonly type: string;
  /** Of a session: its role's unique id, a colon and its name. */
  readonly principalId?: string | undefined;
  readonly arn?: string | undefined;
  readonly accountId?: string | undefined;
  /** As the request had it: public, and proved only if the request was not refused for it. */
  readonly accessKeyId?: string | undefined;
  /** The region that the request was signed for, if this one only stands in for it. */
  readonly signedForRegion?: string | undefined;
  readonly invokedBy?: string | undefined;
  /** Who began the chain of sessions: a principal such as `user/alice`, or `ISSUER#SUBJECT`. */
  readonly person?: string | undefined;
  /** The person's name from single sign-on. */
  readonly personName?: string | undefined;
  readonly sessionContext?: SessionContext | undefined;
  /** Of a `WebIdentityUser`: the token's subject, and its provider's ARN. */
  readonly userName?: string | undefined;
  readonly identityProvider?: string | undefined;
}

/** Which role somebody acted as, and since when. */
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
  readonly type: "AWS::SecretsManager::Secret";
}

/** Whose trail it is. */
export interface TrailHome {
  readonly nodeId: NodeId;
  readonly region: string;
  readonly account: string;
}

const secretsManager = "secretsmanager.amazonaws.com";
const keyManagement = "kms.amazonaws.com";
const holdfast = "holdfast";

/** By whom each is. */
const sources = {
  StartNode: holdfast,
  StopNode: holdfast,
  UnsealNode: holdfast,
  // Its operator asked for something that has to do with the region's keys.
  OperateNode: holdfast,
  CreateKeyring: holdfast,
  // It shows another certificate from now on, or trusts other authorities.
  ReplaceCertificate: holdfast,
  CreateCertificateAuthority: holdfast,
  // A joining node received its certificates, and the unseal key if the region uses a key file.
  EnrollNode: holdfast,
  // A new region took up the principals and policies that it was given.
  TakeUpFirstStart: holdfast,
  BecomeLeader: holdfast,
  // Who is in the region: told by every node that sees it change.
  AddNode: holdfast,
  PromoteNode: holdfast,
  RemoveNode: holdfast,
  // Of versions: see AWS's "Log entries for deletion".
  StartSecretVersionDelete: secretsManager,
  CancelSecretVersionDelete: secretsManager,
  EndSecretVersionDelete: secretsManager,
  SecretVersionDeletion: secretsManager,
  RotationStarted: secretsManager,
  RotationSucceeded: secretsManager,
  RotationFailed: secretsManager,
  RotationAbandoned: secretsManager,
  TestRotationStarted: secretsManager,
  TestRotationSucceeded: secretsManager,
  TestRotationFailed: secretsManager,
  TestRotationAbandoned: secretsManager,
  // Of KMS keys: their period is over, or the time that somebody gave them before deletion.
  RotateKey: keyManagement,
  DeleteKey: keyManagement,
  // After a rotation all data keys were sealed again, and retired versions perhaps destroyed.
  RewrapDataKeys: holdfast,
  // Values on their way to another region, and what came of it.
  ReplicationStarted: secretsManager,
  ReplicationSucceeded: secretsManager,
  ReplicationFailed: secretsManager,
  // What another region has changed here.
  ReceiveSecret: holdfast,
  SendIdentities: holdfast,
  ReceiveIdentities: holdfast,
  ReceiveProtection: holdfast,
  // Another region has shown a ticket of this one, is out of reach, or answers again.
  AdmitRegion: holdfast,
  LoseRegion: holdfast,
  ReachRegion: holdfast,
  // A scheduled backup was stored and verified, or removed by retention.
  StoreBackup: holdfast,
  RemoveBackup: holdfast,
  // Of the trail itself.
  ContinueAuditTrail: holdfast,
  RecallAuditHead: holdfast,
  SignAuditTrail: holdfast,
  RemoveAuditFiles: holdfast,
  MissAuditRecords: holdfast,
  LoseAuditFile: holdfast,
} as const;

export type ServiceEventName = keyof typeof sources;

export interface ServiceEventParts extends TrailHome {
  readonly clock: Pick<Clock, "now">;
  readonly uuid: () => string;
}

/** Members that CloudTrail has a place for. */
export type ServiceEventMembers = Partial<Pick<AuditEvent, "errorMessage" | "requestID">>;

export function serviceEvent(
  { nodeId, region, account, clock, uuid }: ServiceEventParts,
  eventName: ServiceEventName,
  additionalEventData?: AuditFields,
  { errorMessage, requestID = null }: ServiceEventMembers = {},
): AuditEvent {
  const source = sources[eventName];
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
    readOnly: false,
  };
}
