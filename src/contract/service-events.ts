// The audit events that a node records without a request.

const secretsManager = "secretsmanager.amazonaws.com";
const keyManagement = "kms.amazonaws.com";
export const holdfast = "holdfast";

/** The `eventSource` of each service event. */
export const eventSources = {
  StartNode: holdfast,
  StopNode: holdfast,
  UnsealNode: holdfast,
  // The node's operator requested an operation that involves the region's keys.
  OperateNode: holdfast,
  // The node's operator got a temporary administrator's token.
  MakeAdministrator: holdfast,
  CreateKeyring: holdfast,
  // The node now presents another certificate, or trusts other CAs.
  ReplaceCertificate: holdfast,
  CreateCertificateAuthority: holdfast,
  // A linked region sent a new CA bundle.
  ReplaceRegionCa: holdfast,
  // A joining node received its certificates, and the unseal key if the region uses a key file.
  EnrollNode: holdfast,
  // A new region imported the principals and policies of its bootstrap file.
  TakeUpFirstStart: holdfast,
  BecomeLeader: holdfast,
  // Membership changes, recorded by every node that sees them.
  AddNode: holdfast,
  PromoteNode: holdfast,
  RemoveNode: holdfast,
  // Deletion of versions: see AWS's "Log entries for deletion".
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
  // A KMS key's rotation period, or its waiting period before deletion, has elapsed.
  RotateKey: keyManagement,
  DeleteKey: keyManagement,
  // A version of a key has begun to encrypt for applications, after a wait or because of a theft.
  ActivateKeyVersion: holdfast,
  // All data keys were rewrapped after a rotation; retired key versions may have been destroyed.
  RewrapDataKeys: holdfast,
  // Replication to another region, and its outcome.
  ReplicationStarted: secretsManager,
  ReplicationSucceeded: secretsManager,
  ReplicationFailed: secretsManager,
  // Changes replicated between this region and another.
  ReceiveSecret: holdfast,
  SendIdentities: holdfast,
  ReceiveIdentities: holdfast,
  ReceiveProtection: holdfast,
  // Another region presented this region's peering token, became unreachable, or is reachable
  // again.
  AdmitRegion: holdfast,
  LoseRegion: holdfast,
  ReachRegion: holdfast,
  // The database user of a lease was created, or dropped.
  CreateLease: holdfast,
  DropLease: holdfast,
  // A service token or a sync ended, because its environment was deleted.
  EndServiceToken: holdfast,
  // A scheduled backup was stored and verified, or removed by retention.
  StoreBackup: holdfast,
  RemoveBackup: holdfast,
  // Events about the audit log itself.
  ContinueAuditTrail: holdfast,
  RecallAuditHead: holdfast,
  SignAuditTrail: holdfast,
  RemoveAuditFiles: holdfast,
  MissAuditRecords: holdfast,
  LoseAuditFile: holdfast,
  // Records were deleted before they were shipped.
  SkipAuditRecords: holdfast,
  // Sent only to the collector, in place of a record that it rejects.
  RejectAuditRecord: holdfast,
} as const;

export type ServiceEventName = keyof typeof eventSources;
