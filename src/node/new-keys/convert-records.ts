// What `server restore --new-keys` does to each table. A table without an entry does not compile.
// Use `keep` only if its records hold nothing that the region's keys encrypt, sign or digest.
import { storedSecretArn } from "../../base/arn.ts";
import type { AuditHead, FormerAuditKey, Orphan } from "../../generated/record-types.ts";
import { isBootstrapToken } from "../../core/services/access/bootstrap.ts";
import { receiptDigestBytes } from "../../core/services/secrets/batch-change.ts";
import { BackupError } from "../../core/storage/backups/backup-format.ts";
import { recordTables, type RecordTable } from "../../core/storage/codecs/record-table.ts";
import { decodeSecret, encodeSecret } from "../../core/storage/codecs/row-codec.ts";
import type { kindOfJournal, TableName } from "../../contract/stored-state.ts";
import type { ReEncryption } from "./re-encryption.ts";

/** The keys, and what the conversion collects for the records that it adds at the end. */
export interface Conversion {
  readonly keys: ReEncryption;
  readonly auditHeads: AuditHead[];
  readonly formerAuditKeys: FormerAuditKey[];
  readonly linkedRegions: Set<string>;
}

/** Returning undefined drops the record. */
type Convert<Content> = (
  record: Content,
  conversion: Conversion,
  id: string,
) => Content | undefined;
type Rule<Content> = "keep" | "drop" | Convert<Content>;

const tables: {
  readonly [Name in TableName]: Rule<ReturnType<(typeof recordTables)[Name]["decode"]>>;
} = {
  key: (key, { keys }) => keys.key(key),
  orphan: convertOrphan,
  lease: (lease) => ({ ...lease, sealedLogin: undefined, state: "exposed" }),
  accessKey: (key, { keys }) => {
    using secret = keys.from.openAccessKey(key, key.sealedSecret);
    return { ...key, active: false, sealedSecret: keys.to.sealAccessKey(key, secret) };
  },
  accessToken: (token) => (isBootstrapToken(token) ? { ...token, active: false } : token),
  webhook: (webhook, { keys }) => {
    using credentials = keys.from.openWebhook(webhook.id, webhook.credentials);
    return { ...webhook, credentials: keys.to.sealWebhook(webhook.id, credentials) };
  },
  signOn: ({ clients }, { keys }) => ({
    clients: clients.map((client) => {
      using secret =
        client.sealedSecret && keys.from.openSignOn(client.provider, client.sealedSecret);
      return { ...client, sealedSecret: secret && keys.to.sealSignOn(client.provider, secret) };
    }),
  }),
  auditHead: (head, { auditHeads }) => void auditHeads.push(head),
  keyReplacement: (earlier, { formerAuditKeys }) =>
    void formerAuditKeys.push(...earlier.formerAuditKeys),

  // The region generates these again when it first needs them.
  authority: "drop",
  "region-identity": "drop",
  sessionKey: "drop",
  exposedValue: "drop",

  region: ({ region }, { linkedRegions }) => void linkedRegions.add(region),
  // It outlives `region forget`, so it also names a region that was unlinked before the backup.
  "region-cursor": (cursor, { linkedRegions }, region) => {
    linkedRegions.add(region);
    return cursor;
  },
  identityHome: "drop",
  readinessReport: "drop",
  "region-listener": "drop",
  "region-ticket": "drop",
  enrollment: "drop",
  tokenCreator: "drop",
  expiringCertificates: "drop",

  leaseRevocation: "keep",
  leaseStatus: "keep",
  policy: "keep",
  group: "keep",
  principal: "keep",
  identityProvider: "keep",
  identityIssuer: "keep",
  firstStart: "keep",
  keyAlias: "keep",
  closedKeyVersion: "keep",
  keyRewrap: "keep",
  rotationFunction: "keep",
  rotationHistory: "keep",
  managingService: "keep",
  revocation: "keep",
  person: "keep",
  personName: "keep",
  personUnsent: "keep",
  consoleRevocations: "keep",
  grants: "keep",
  approvalRules: "keep",
  accessRequest: "keep",
  breakGlassGrants: "keep",
  breakGlassRequest: "keep",
  protectionRules: "keep",
  protectionCopy: "keep",
  standIn: "keep",
  takeover: "keep",
  "region-announcement": "keep",
  webhookNames: "keep",
  webhookProgress: "keep",
  webhookConditions: "keep",
  backupSchedule: "keep",
  recoveryHold: "keep",
  followUp: "keep",
  accessChange: "keep",
  usageCalls: "keep",
  usageSecrets: "keep",
  timeGaps: "keep",
};

const journals: Readonly<Record<keyof typeof kindOfJournal, Rule<Uint8Array>>> = {
  // With the old keys, the digest of a request would confirm a guess of its values.
  "journal-batch": (receipt) => Uint8Array.from(receipt).fill(0, 0, receiptDigestBytes),
  "journal-history": "keep",
  "journal-purged": "keep",
  "journal-last-policy": "keep",
};

function convertOrphan(orphan: Orphan, { keys }: Conversion): Orphan {
  const { name, versionId = "", sealedValue, sealedDataKey, settings } = orphan;
  if (sealedValue === undefined || sealedDataKey === undefined) {
    return { ...orphan, settings: settings && withoutFingerprints(settings) };
  }
  const home = { name, arn: storedSecretArn(orphan.arn), versionId };
  const kind = orphan.binary ? "binary" : "string";
  const { value } = keys.value(home, { kind, sealedValue, sealedDataKey });
  return { ...orphan, sealedValue: value.sealedValue, sealedDataKey: value.sealedDataKey };
}

function withoutFingerprints(settings: Uint8Array): Uint8Array {
  const secret = decodeSecret(settings);
  const versions = [...secret.versions].map(
    ([id, version]) => [id, { ...version, fingerprint: new Uint8Array() }] as const,
  );
  return encodeSecret({ ...secret, versions: new Map(versions) });
}

function onBytes(table: RecordTable<object>, rule: Rule<object>): Rule<Uint8Array> {
  if (typeof rule === "string") return rule;
  return (content, conversion, id) => {
    const converted = rule(table.decode(content), conversion, id);
    return converted && table.encode(converted);
  };
}

const byStoredName = new Map<string, Rule<Uint8Array>>([
  ...Object.entries(recordTables).map(
    ([name, table]) =>
      [table.name, onBytes(table, tables[name as TableName] as Rule<object>)] as const,
  ),
  ...Object.entries(journals),
  ...Object.keys(journals).map((name) => [`${name}-order`, "keep"] as const),
]);

/** Throws `BackupError` for an unknown table, which could hold anything. */
export function ruleFor(table: string): Rule<Uint8Array> {
  const rule = byStoredName.get(table);
  if (rule !== undefined) return rule;
  throw new BackupError(
    `this release cannot convert its table ${JSON.stringify(table)}. Use the release that wrote it`,
  );
}
