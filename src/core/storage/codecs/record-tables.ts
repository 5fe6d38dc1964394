// The tables that the core reads or writes. A feature declares its own in the same way.
import { recordTable, type Conversion } from "./record-table.ts";
import { isBootstrapToken } from "../../access/principal.ts";
import { closedKeyVersions } from "../../machine/data-keys.ts";
import { storedState, type StateKind } from "../../../contract/stored-state.ts";
import type { ApplicationKey, Orphan } from "../../../generated/record-types.ts";
import { storedSecretArn } from "../../../base/arn.ts";
import { decodeSecret, encodeSecret } from "./row-codec.ts";

/** Keyed by the name of their records. Replicated tables are sent in this order. */
export const recordTables = {
  policy: recordTable("policy", "SharedPolicy", "identities", "keep"),
  group: recordTable("group", "Group", "identities", "keep"),
  principal: recordTable("principal", "PrincipalRecord", "identities", "keep"),
  identityProvider: recordTable("identity-provider", "IdentityProvider", "identities", "keep"),
  identityIssuer: recordTable("identity-issuer", "IdentityIssuer", "identities", "keep"),
  accessToken: recordTable("access-token", "AccessTokenRecord", "identities", (token) =>
    isBootstrapToken(token) ? { ...token, active: false } : token,
  ),
  accessKey: recordTable("access-key", "AccessKeyRecord", "identities", (key, { keys }) => {
    using secret = keys.from.openAccessKey(key, key.sealedSecret);
    return { ...key, active: false, sealedSecret: keys.to.sealAccessKey(key, secret) };
  }),
  firstStart: recordTable("first-start", "FirstStart", "identities", "keep"),
  key: recordTable("key", "Key", "keys", (key, { keys }) => keys.key(key)),
  keyAlias: recordTable("key-alias", "KeyAlias", "keys", "keep"),
  applicationKey: recordTable(
    "application-key",
    "ApplicationKey",
    "applicationKeys",
    rewrapVersions,
  ),
  rotationFunction: recordTable("rotation-function", "RotationFunction", "services", "keep"),
  managingService: recordTable("managing-service", "ManagingService", "services", "keep"),
  revocation: recordTable("revocation", "Revocation", "sessions", "keep"),
  // The region generates it again when it first needs it.
  sessionKey: recordTable("session-key", "SessionKey", "sessions", "drop"),
  grants: recordTable("grants", "HolderGrants", "grants", "keep"),
  // A trust has no secret, so stolen keys do not expose it.
  trust: recordTable("trust", "Trust", "grants", "keep"),
  approvalRules: recordTable("approval-rules", "ApprovalRules", "grants", "keep"),
  accessRequest: recordTable("access-request", "AccessRequest", "grants", "keep"),
  signOn: recordTable("sign-on", "SignOnClients", "grants", ({ clients }, { keys }) => ({
    clients: clients.map((client) => {
      using secret =
        client.sealedSecret && keys.from.openField("signOn", client.provider, client.sealedSecret);
      return {
        ...client,
        sealedSecret: secret && keys.to.sealField("signOn", client.provider, secret),
      };
    }),
  })),
  syncDestinations: recordTable("sync-destinations", "SyncDestinations", "syncs", "keep"),
  // The former keys reveal the credential, so it must not be used again.
  sync: recordTable("sync", "Sync", "syncs", (sync) => ({ ...sync, sealedCredential: undefined })),
  person: recordTable("person", "Person", "people", "keep"),
  retiredRegions: recordTable("region-retired", "RetiredRegions", "identities", "keep"),
  rulesCopy: recordTable("region-protection-copy", "ProtectionCopy", "rules", "keep"),
  replicationRules: recordTable("region-protection", "ProtectionRules", "rules", "keep"),
  standIn: recordTable("region-stand-in", "StandIn", "rules", "keep"),
  orphan: recordTable("orphan", "Orphan", "orphans", convertOrphan),
  breakGlassGrants: recordTable("break-glass-grants", "HolderGrants", "breakGlass", "keep"),
  breakGlassRequest: recordTable("break-glass-request", "AccessRequest", "breakGlass", "keep"),
  webhook: recordTable("webhook", "Webhook", "webhooks", (webhook, { keys }) => {
    using credentials = keys.from.openField("webhook", webhook.id, webhook.credentials);
    return { ...webhook, credentials: keys.to.sealField("webhook", webhook.id, credentials) };
  }),
  webhookNames: recordTable("webhook-names", "WebhookNames", "webhookStates", "keep"),
  webhookProgress: recordTable(
    "journal-webhook-progress",
    "WebhookProgress",
    "webhookStates",
    "keep",
  ),
  webhookConditions: recordTable(
    "journal-webhook-conditions",
    "AnnouncedConditions",
    "webhookStates",
    "keep",
  ),
  consoleRevocations: recordTable("console-revocations", "ConsoleRevocations", "signIns", "keep"),
  personName: recordTable("person-name", "PersonName", "signIns", "keep"),
  personUnsent: recordTable("person-unsent", "UnsentPerson", "signIns", "keep"),
  auditHead: recordTable(
    "audit-head",
    "AuditHead",
    "usage",
    (head, { auditHeads }) => void auditHeads.push(head),
  ),
  closedKeyVersion: recordTable(closedKeyVersions, "ClosedKeyVersion", "keyMaterial", "keep"),
  keyReplacement: recordTable(
    "key-replacement",
    "KeyReplacement",
    "keyMaterial",
    (earlier, { formerAuditKeys }) => void formerAuditKeys.push(...earlier.formerAuditKeys),
  ),
  applicationKeyUnsent: recordTable("application-key-unsent", "UnsentKey", "keyMaterial", "keep"),
  keyRewrap: recordTable("key-rewrap", "KeyRewrap", "keyMaterial", "keep"),
  exposedValue: recordTable("exposed-value", "ExposedValue", "keyMaterial", "drop"),
  followUp: recordTable("follow-up", "FollowUp", "followUps", "keep"),
  accessChange: recordTable("access-change", "AccessChange", "followUps", "keep"),
  // The region generates it again when it first needs it.
  authority: recordTable("authority", "RegionAuthority", "cluster", "drop"),
  enrollment: recordTable("enrollment", "Enrollment", "cluster", "drop"),
  identityHome: recordTable("identity-home", "IdentityHome", "cluster", "drop"),
  recoveryHold: recordTable("recovery-hold", "RecoveryHold", "cluster", "keep"),
  region: recordTable(
    "region",
    "KnownRegion",
    "cluster",
    ({ region }, { linkedRegions }) => void linkedRegions.add(region),
  ),
  // It outlives `region forget`, so it also names a region that was unlinked before the backup.
  "region-cursor": recordTable(
    "region-cursor",
    "RegionCursor",
    "cluster",
    (cursor, { linkedRegions }, region) => {
      linkedRegions.add(region);
      return cursor;
    },
  ),
  regionPast: recordTable("region-past", "RegionPast", "cluster", "keep"),
  "region-listener": recordTable("region-listener", "RegionListener", "cluster", "drop"),
  "region-ticket": recordTable("region-ticket", "RegionTicket", "cluster", "drop"),
  takeover: recordTable("region-takeover", "Takeover", "cluster", "keep"),
  timeGaps: recordTable("time-gaps", "TimeGaps", "cluster", "keep"),
  tokenCreator: recordTable("token-creator", "TokenCreator", "cluster", "drop"),
};

type Tables = typeof recordTables;

/** The tables of the kinds whose scope is `identities`. */
export type SharedTableName = {
  [Name in keyof Tables]: (typeof storedState)[Tables[Name]["kind"]]["scope"] extends "identities"
    ? Name
    : never;
}[keyof Tables];

export const sharedTableNames = (Object.keys(recordTables) as (keyof Tables)[]).filter(
  (name): name is SharedTableName => storedState[recordTables[name].kind].scope === "identities",
);

/** The only record of its table. */
export const identityHomePlace = { table: recordTables.identityHome.name, id: "own" } as const;

/** The tables without a codec in `recordTables`, by stored name. A queue also has `NAME-order`. */
export const kindOfJournal = {
  "journal-batch": "batches",
  "journal-history": "history",
  "journal-purged": "history",
  "journal-last-policy": "history",
  "journal-action": "webhookStates",
} as const satisfies Readonly<Record<string, StateKind>>;

/** Applications hold ciphertexts of every version, so the material itself must stay as it is. */
function rewrapVersions(key: ApplicationKey, { keys }: Conversion, keyId: string): ApplicationKey {
  const versions = key.versions.map((version) => {
    const name = `${keyId}#${version.id}`;
    using material = keys.from.openField("applicationKey", name, version.sealedMaterial);
    return { ...version, sealedMaterial: keys.to.sealField("applicationKey", name, material) };
  });
  return { ...key, versions };
}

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

/** The ID of the only record in the table `identity-home`. */
export const identityHomeId = identityHomePlace.id;
