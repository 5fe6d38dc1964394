// `backup list` and `backup extract`: secrets read straight from a backup, in one pass. No node
// starts, nothing is written, and no result is used before the whole backup has proved intact.
import { hasSameBytes, textOf } from "../../base/bytes.ts";
import type {
  BackedUpSecret,
  BackedUpVersion,
  ExtractSecretOrder,
  ListBackupOrder,
} from "../../contract/local/offline-order.ts";
import type { Keyring } from "../../core/crypto/keyring.ts";
import { OpenError } from "../../core/crypto/open-error.ts";
import type { Key } from "../../generated/record-types.ts";
import { keyIdOf } from "../../core/secrets/data-keys.ts";
import { homeRegionOf, isReplica } from "../../core/secrets/placement.ts";
import { currentLabel, type SealedValue, type SecretRecord } from "../../core/secrets/secret.ts";
import { materialWithRef } from "../../core/services/keys/key-material-of.ts";
import {
  keyBytes,
  keyText,
  policyRowKey,
  recordRowKey,
  rowKindOf,
  secretRowKey,
  valueRowKey,
} from "../../core/storage/codecs/keys.ts";
import {
  decodePolicy,
  decodeRecord,
  decodeSecret,
  decodeStoredSecret,
  decodeValue,
} from "../../core/storage/codecs/row-codec.ts";
import type { SnapshotRow } from "../../core/storage/snapshots/snapshot-rows.ts";
import { detailsOf, readWholeBackup, isStandardInput } from "./backup-details.ts";
import { openBackupKeys, proveUnsealKey } from "./backup-keys.ts";
import { OfflineRefusal, time, type Report } from "./report.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { producedKindOf } from "../../core/secrets/owning-service.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** Names and dates are not encrypted, so this needs no key. One that is given is checked. */
export async function listBackup(order: ListBackupOrder): Promise<Report> {
  const prefix = secretRowKey(order.prefix ?? "");
  const secrets: ReturnType<typeof listed>[] = [];
  const backup = await readWholeBackup(order.file, {
    config: order.config,
    onRow: ({ key, payload }) => {
      if (keyText(key).startsWith(prefix)) secrets.push(listed(decodeStoredSecret(payload)));
    },
  });
  await proveUnsealKey(backup, order);
  const lines = secrets.map(
    ({ changedAt, versionCount, state, name }) =>
      `${changedAt}  ${String(versionCount).padStart(8)}  ${state.padEnd(7)}  ${name}`,
  );
  const shown = ["file", "clusterId", "region", "createdAt", "secretCount"];
  return {
    facts: detailsOf(backup).filter(([name]) => shown.includes(name)),
    lists: { secrets },
    text: [`${"Last changed".padEnd(24)}  Versions  State    Name`, ...lines].join("\n"),
  };
}

function listed(secret: SecretRecord) {
  const { name, arn, changedAt, versions, deletion } = secret;
  const live = isReplica(secret) ? "replica" : "active";
  const state = deletion === undefined ? live : "deleted";
  return { name, arn, changedAt: time(changedAt), versionCount: versions.size, state };
}

/** Throws `OfflineRefusal`, `UnsealKeyFileError` and `ConfigurationError`. */
export async function extractSecret(order: ExtractSecretOrder): Promise<BackedUpSecret> {
  const rows = new SecretRows(order.secretId);
  const backup = await readWholeBackup(order.file, { config: order.config, onRow: rows.add });
  const { secret } = rows;
  if (secret === undefined || ![secret.name, secret.arn].includes(order.secretId)) {
    throw new OfflineRefusal(
      `The backup ${backup.location} has no such secret; ${quotedCommand("backup list")} shows its secrets`,
    );
  }
  const kind = producedKindOf(secret);
  if (kind !== undefined) {
    throw new OfflineRefusal(`Cannot use ${secret.name}: ${kind.withoutValue}`);
  }
  const versionIds = chosenVersions(secret, order);
  // The key is required, so prompt for a passphrase or shares unless a file supplies them.
  const unseal = isStandardInput(backup.location) ? order.unseal : true;
  using keyring = await openBackupKeys(backup, { ...order, unseal });
  const { name, arn, description, type, kmsKeyId, tags, rotation } = secret;
  const { clusterId, region, createdAt } = backup.header;
  return {
    backup: { location: backup.location, clusterId, region, createdAt },
    name,
    arn,
    settings: { description, type, kmsKeyId, tags },
    resourcePolicy: rows.policy,
    rotationFunction: rotation?.isEnabled === true ? rotation.functionArn : undefined,
    primaryRegion: isReplica(secret) ? homeRegionOf(secret) : undefined,
    replicaRegions: secret.placement?.copies.map((copy) => copy.region) ?? [],
    versions: versionIds.map((versionId) => decrypted({ secret, rows, keyring }, versionId)),
  };
}

/** Collects the rows of one secret, and the keys that its values may be encrypted under. */
class SecretRows {
  secret: SecretRecord | undefined;
  policy: string | undefined;
  readonly values = new Map<string, SealedValue>();
  readonly keys = new Map<string, Key>();
  readonly #name: string;

  constructor(secretId: string) {
    this.#name = /^arn:(?:[^:]*:){5}(.+)-\w{6}$/.exec(secretId)?.[1] ?? secretId;
  }

  readonly add = ({ key, payload }: SnapshotRow): void => {
    const kind = rowKindOf(key);
    const is = (rowKey: string): boolean => hasSameBytes(key, keyBytes(rowKey));
    const isUnder = (prefix: string): boolean => keyText(key).startsWith(prefix);
    if (kind === "secret" && is(secretRowKey(this.#name))) this.secret = decodeSecret(payload);
    if (kind === "policy" && is(policyRowKey(this.#name))) this.policy = decodePolicy(payload);
    if (isUnder(valueRowKey(this.#name, ""))) this.values.set(keyText(key), decodeValue(payload));
    if (isUnder(recordRowKey({ table: recordTables.key.name, id: "" }))) {
      const record = recordTables.key.decode(decodeRecord(payload).content);
      this.keys.set(record.id, record);
    }
  };
}

function chosenVersions(
  { labels, versions }: SecretRecord,
  { version }: ExtractSecretOrder,
): readonly string[] {
  if (version === "labelled") return [...new Set(labels.values())];
  const { versionId, stage = versionId === undefined ? currentLabel : undefined } = version;
  const isMeant = (id: string): boolean =>
    (versionId ?? id) === id && (stage === undefined || labels.get(stage) === id);
  const found = [...versions.keys()].find(isMeant);
  if (found !== undefined) return [found];
  const known = [...versions.keys()].map((id) => JSON.stringify([id, ...labelsOf(labels, id)]));
  throw new OfflineRefusal(
    `The backup has no such version of the secret. It has: ${known.join(", ") || "none"}`,
  );
}

function labelsOf(labels: SecretRecord["labels"], versionId: string): readonly string[] {
  return [...labels].flatMap(([label, id]) => (id === versionId ? [label] : []));
}

interface OpenSecret {
  readonly secret: SecretRecord;
  readonly rows: SecretRows;
  readonly keyring: Keyring;
}

/** A key's state and policy restrict a region's callers, not the holder of the unseal key. */
function decrypted({ secret, rows, keyring }: OpenSecret, versionId: string): BackedUpVersion {
  const { name, arn, versions, labels } = secret;
  const [version, sealed] = [
    versions.get(versionId),
    rows.values.get(valueRowKey(name, versionId)),
  ];
  if (version === undefined || sealed === undefined) {
    throw new OfflineRefusal("Cannot use the backup: a version of the secret has no value");
  }
  const { keyRef, createdAt } = version;
  const key = keyring.isFirst(keyRef) ? undefined : rows.keys.get(keyIdOf(keyRef));
  try {
    const home = { arn, versionId, kind: sealed.kind };
    using plaintext = keyring.openValueOnce(home, sealed, key && materialWithRef(key, keyRef));
    const value =
      sealed.kind === "binary"
        ? { base64: Buffer.from(plaintext.reveal()).toString("base64") }
        : { text: textOf(plaintext.reveal()) ?? "" };
    return { versionId, stages: labelsOf(labels, versionId), createdAt, value };
  } catch (cause) {
    if (!(cause instanceof OpenError)) throw cause;
    throw new OfflineRefusal(
      `Cannot decrypt the secret: its key ${keyRef} was destroyed before this backup was taken. ` +
        "Use an older backup",
      { cause },
    );
  }
}
