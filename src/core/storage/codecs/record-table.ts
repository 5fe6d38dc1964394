// Gives records their types: each table has a name, and a protobuf message for its records.
import "./protobuf-settings.ts";
import { fromWire, toWire } from "../../../base/message-shape.ts";
import { messageShapes } from "../../../generated/record-shapes.ts";
import type { RecordMessages } from "../../../generated/record-types.ts";
import { holdfast } from "../../../generated/records.js";
import { closedKeyVersions } from "../../machine/data-keys.ts";
import type { StateView } from "../../machine/state-view.ts";
import { decodeAs, encodeAs, type Codec } from "./internal-codec.ts";

export interface RecordTable<Content> {
  /** Must never change: it is part of the keys on disk. */
  readonly name: string;
  encode(content: Content): Uint8Array;
  /** Throws `MalformedBytesError`. */
  decode(bytes: Uint8Array): Content;
}

const codecs = holdfast.records.v1 as unknown as Readonly<
  Record<keyof RecordMessages, Codec<object>>
>;

function recordTable<Message extends keyof RecordMessages>(
  name: string,
  message: Message,
): RecordTable<RecordMessages[Message]> {
  const codec = codecs[message];
  return {
    name,
    encode: (content) => encodeAs(codec, toWire(messageShapes, message, content)),
    decode: (bytes) => {
      const decoded = decodeAs(codec, bytes, `a record of ${name}`);
      return fromWire(messageShapes, message, decoded) as unknown as RecordMessages[Message];
    },
  };
}

/** All record tables that have a codec, keyed by the name of their records. */
export const recordTables = {
  accessKey: recordTable("access-key", "AccessKeyRecord"),
  accessToken: recordTable("access-token", "AccessTokenRecord"),
  backupSchedule: recordTable("backup-schedule", "BackupSchedule"),
  recoveryHold: recordTable("recovery-hold", "RecoveryHold"),
  followUp: recordTable("follow-up", "FollowUp"),
  accessChange: recordTable("access-change", "AccessChange"),
  exposedValue: recordTable("exposed-value", "ExposedValue"),
  authority: recordTable("authority", "RegionAuthority"),
  consoleRevocations: recordTable("console-revocations", "ConsoleRevocations"),
  enrollment: recordTable("enrollment", "Enrollment"),
  firstStart: recordTable("first-start", "FirstStart"),
  usageCalls: recordTable("usage-calls", "UsageMonth"),
  usageSecrets: recordTable("usage-secrets", "UsageMonth"),
  auditHead: recordTable("audit-head", "AuditHead"),
  group: recordTable("group", "Group"),
  grants: recordTable("grants", "HolderGrants"),
  approvalRules: recordTable("approval-rules", "ApprovalRules"),
  accessRequest: recordTable("access-request", "AccessRequest"),
  breakGlassGrants: recordTable("break-glass-grants", "HolderGrants"),
  breakGlassRequest: recordTable("break-glass-request", "AccessRequest"),
  signOn: recordTable("sign-on", "SignOnClients"),
  person: recordTable("person", "Person"),
  personName: recordTable("person-name", "PersonName"),
  personUnsent: recordTable("person-unsent", "UnsentPerson"),
  identityIssuer: recordTable("identity-issuer", "IdentityIssuer"),
  identityProvider: recordTable("identity-provider", "IdentityProvider"),
  key: recordTable("key", "Key"),
  keyAlias: recordTable("key-alias", "KeyAlias"),
  closedKeyVersion: recordTable(closedKeyVersions, "ClosedKeyVersion"),
  keyReplacement: recordTable("key-replacement", "KeyReplacement"),
  keyRewrap: recordTable("key-rewrap", "KeyRewrap"),
  lease: recordTable("journal-lease", "Lease"),
  leaseRevocation: recordTable("journal-lease-revocation", "LeaseRevocation"),
  leaseStatus: recordTable("journal-lease-status", "LeaseStatus"),
  managingService: recordTable("managing-service", "ManagingService"),
  policy: recordTable("policy", "SharedPolicy"),
  principal: recordTable("principal", "PrincipalRecord"),
  rotationFunction: recordTable("rotation-function", "RotationFunction"),
  rotationHistory: recordTable("rotation-history", "RotationHistory"),
  region: recordTable("region", "KnownRegion"),
  "region-cursor": recordTable("region-cursor", "RegionCursor"),
  "region-announcement": recordTable("region-announcement", "RegionAnnouncement"),
  "region-identity": recordTable("region-identity", "RegionIdentity"),
  "region-listener": recordTable("region-listener", "RegionListener"),
  "region-ticket": recordTable("region-ticket", "RegionTicket"),
  protectionRules: recordTable("region-protection", "ProtectionRules"),
  protectionCopy: recordTable("region-protection-copy", "ProtectionCopy"),
  takeover: recordTable("region-takeover", "Takeover"),
  readinessReport: recordTable("region-readiness", "ReadinessReport"),
  standIn: recordTable("region-stand-in", "StandIn"),
  identityHome: recordTable("identity-home", "IdentityHome"),
  sessionKey: recordTable("session-key", "SessionKey"),
  timeGaps: recordTable("time-gaps", "TimeGaps"),
  tokenCreator: recordTable("token-creator", "TokenCreator"),
  revocation: recordTable("revocation", "Revocation"),
  orphan: recordTable("orphan", "Orphan"),
  webhook: recordTable("webhook", "Webhook"),
  webhookNames: recordTable("webhook-names", "WebhookNames"),
  webhookProgress: recordTable("journal-webhook-progress", "WebhookProgress"),
  webhookConditions: recordTable("journal-webhook-conditions", "AnnouncedConditions"),
  expiringCertificates: recordTable("journal-expiring-certificates", "ExpiringCertificates"),
};

export function readRecord<Content>(
  view: Pick<StateView, "record">,
  table: RecordTable<Content>,
  id: string,
): Content | undefined {
  const stored = view.record({ table: table.name, id });
  return stored && table.decode(stored.content);
}

export interface RecordReader {
  get<Content>(table: RecordTable<Content>, id: string): Content | undefined;
}

export function recordsIn(view: Pick<StateView, "record">): RecordReader {
  return { get: (table, id) => readRecord(view, table, id) };
}

/** The only record of its table. */
export const identityHomePlace = { table: recordTables.identityHome.name, id: "own" } as const;
