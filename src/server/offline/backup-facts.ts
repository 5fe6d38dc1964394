// A backup read from its first byte to its last, and what there is to tell of it.
import { createReadStream } from "node:fs";
import { createHash } from "node:crypto";
import { pipeline } from "node:stream/promises";
import { hex, textOf } from "../../base/bytes.ts";
import { systemEntropy } from "../../base/entropy.ts";
import { KeyringError } from "../../crypto/keyring-fields.ts";
import { openKeyring } from "../../crypto/open-keyring.ts";
import { loadUnsealKeyFile } from "../../crypto/unseal-key-file.ts";
import type { KeyringRecord } from "../../keys/keyring-record.ts";
import { authorityPlace } from "../../services/region-authority.ts";
import { BackupFile } from "../../storage/backups/backup-file.ts";
import type { BackupCounts, BackupHeader } from "../../storage/backups/backup-header.ts";
import {
  checkBackup,
  readBackup,
  type BackupReading,
} from "../../storage/backups/backup-reader.ts";
import { BackupError } from "../../storage/backups/backup-records.ts";
import { recordRowKey, rowKindOf } from "../../storage/keys.ts";
import { decodeLineage, type LineageStep } from "../../storage/codecs/lineage-row.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { decodeKeyring, decodeRecord, decodeSecret } from "../../storage/codecs/row-codec.ts";
import { digestBytes } from "../../storage/state/state-digest.ts";
import { OfflineRefusal, time, type Fact } from "./report.ts";

export interface CheckedBackup extends BackupCounts {
  readonly header: BackupHeader;
  readonly keyring: KeyringRecord | undefined;
  readonly lineage: readonly LineageStep[];
  /** Unknown for a region that has no secret and is not its own CA. */
  readonly account: string | undefined;
}

/** Throws `OfflineRefusal` for a backup that is not what was written. */
export function readWholeBackup(path: string): Promise<CheckedBackup> {
  let keyring: KeyringRecord | undefined;
  let lineage: readonly LineageStep[] = [];
  let account: string | undefined;
  return withBackup(path, async (file) => {
    const checked = await checkBackup(file, ({ key, payload }) => {
      const kind = rowKindOf(key);
      if (kind === "keyring") keyring = decodeKeyring(payload);
      if (kind === "lineage") lineage = decodeLineage(payload);
      account ??= accountIn(key, payload);
    });
    return { ...checked, keyring, lineage, account };
  });
}

function accountIn(key: Uint8Array, payload: Uint8Array): string | undefined {
  if (rowKindOf(key) === "secret") return decodeSecret(payload).arn.split(":")[4];
  if (textOf(key) !== recordRowKey(authorityPlace)) return undefined;
  return recordTables.authority.decode(decodeRecord(payload).content).account;
}

/** Opens a backup for reading its rows, and says of whatever is wrong with it in which file. */
async function withBackup<Result>(
  path: string,
  read: (file: BackupFile) => Promise<Result>,
): Promise<Result> {
  try {
    await using file = await BackupFile.open(path);
    return await read(file);
  } catch (cause) {
    if (!(cause instanceof BackupError)) throw cause;
    throw new OfflineRefusal(`Cannot use the backup ${path}: ${cause.message}`, { cause });
  }
}

/** As `withBackup`, for the rows. */
export function withRows<Result>(
  path: string,
  read: (reading: BackupReading) => Promise<Result>,
): Promise<Result> {
  return withBackup(path, async (file) => read(await readBackup(file)));
}

/** Throws `OfflineRefusal` unless this root key opens every key in the backup. */
export function proveUnsealKey({ header, keyring }: CheckedBackup, rootKeyFile: string): void {
  if (keyring === undefined) {
    throw new OfflineRefusal("The backup holds no keys: its region had none yet, and no secrets");
  }
  using unsealKey = loadUnsealKeyFile(rootKeyFile);
  try {
    const home = { clusterId: keyring.sealedIn ?? header.clusterId, region: header.region };
    openKeyring({ ...home, unsealKey, record: keyring, entropy: systemEntropy })[Symbol.dispose]();
  } catch (cause) {
    if (!(cause instanceof KeyringError)) throw cause;
    const reason =
      cause.failure === "wrong_unseal_key"
        ? "it is not the root key that the backup's keys were sealed with"
        : "it is the right one, but the sealed keys in the backup are damaged";
    throw new OfflineRefusal(`Cannot open the backup's keys with ${rootKeyFile}: ${reason}`, {
      cause,
    });
  }
}

export function factsOf(path: string, checked: CheckedBackup): readonly Fact[] {
  const { header, secretCount, valueCount, rowCount, keyring } = checked;
  return [
    ["file", "Backup", path],
    ["clusterId", "Of cluster", header.clusterId],
    ["region", "Region", header.region],
    ["nodeId", "Made by node", header.nodeId],
    ["createdAt", "Made at", time(header.createdAt)],
    ["index", "Up to log entry", header.position.index],
    ["term", "Of term", header.position.term],
    ["secretCount", "Secrets", secretCount],
    ["valueCount", "Values", valueCount],
    ["rowCount", "Rows", rowCount],
    ["keys", "Keys", keyring === undefined ? "none" : keysIn(keyring)],
    ["stateDigest", "State digest", hex(digestBytes(header.digest))],
  ];
}

export async function sha256OfFile(path: string): Promise<string> {
  const hash = createHash("sha256");
  await pipeline(createReadStream(path), hash);
  return hash.digest("hex");
}

/** Each key by its id, with how many versions it has. */
function keysIn({ defaultKey: { keyId, versions } }: KeyringRecord): string {
  return `${keyId} (${versions.length} ${versions.length === 1 ? "version" : "versions"})`;
}
