// What nodes do without anybody's request, as their trails tell it. Where AWS has an event of the
// same meaning, it has AWS's name and says that it is by AWS's service: what filters the records of
// CloudTrail finds it.
import type { Clock } from "../base/clock.ts";
import type { AuditEvent, AuditFields, TrailHome } from "./audit-event.ts";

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
