// A backup read from its first byte to its last, and what there is to tell of it.
import { createReadStream } from "node:fs";
import { open } from "node:fs/promises";
import { hex, textOf } from "../../base/bytes.ts";
import type { KeyringRecord } from "../../keys/keyring-record.ts";
import { authorityPlace } from "../../services/region-authority.ts";
import {
  ChunkReader,
  readBackup,
  type BackupReading,
} from "../../storage/backups/backup-reader.ts";
import { BackupError } from "../../storage/backups/backup-format.ts";
import { recordRowKey, rowKindOf } from "../../storage/codecs/keys.ts";
import { decodeLineage, type LineageStep } from "../../storage/codecs/lineage-row.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { decodeKeyring, decodeRecord, decodeSecret } from "../../storage/codecs/row-codec.ts";
import type { SnapshotRow } from "../../storage/snapshots/snapshot-rows.ts";
import { digestBytes } from "../../storage/codecs/state-digest.ts";
import { StoreError } from "../backups/backup-store.ts";
import { checkChunks, type CheckedBytes } from "../backups/open-store.ts";
import { loadConfiguration } from "../config/config.ts";
import { findBackup } from "./backup-source.ts";
import { OfflineRefusal, time, type Fact } from "./report.ts";

export interface CheckedBackup extends CheckedBytes {
  /** The path or URL that was read. */
  readonly location: string;
  /** A regular file with the same bytes. Absent for a stream that was read without `copyTo`. */
  readonly path: string | undefined;
  readonly keyring: KeyringRecord | undefined;
  readonly lineage: readonly LineageStep[];
  /** Unknown for a region that has no secret and is not its own CA. */
  readonly account: string | undefined;
}

interface ReadOptions {
  /** A node's configuration, for the S3 settings of its `backup` section. */
  readonly config?: string | undefined;
  /** A pipe or a download is copied to this new file, so that it can be read again. */
  readonly copyTo?: string;
  readonly onRow?: (row: SnapshotRow) => void;
}

/** `file`: see backup-source.ts. Throws `OfflineRefusal` for a backup that is not intact. */
export async function readWholeBackup(
  file: string,
  { config, copyTo, onRow }: ReadOptions = {},
): Promise<CheckedBackup> {
  const s3 = config === undefined ? undefined : loadConfiguration(config).backup;
  const { location, isFile, chunks } = await naming(file, () => findBackup(file, s3));
  const copy = isFile ? undefined : copyTo;
  let keyring: KeyringRecord | undefined;
  let lineage: readonly LineageStep[] = [];
  let account: string | undefined;
  const checked = await naming(location, () =>
    checkChunks(copy === undefined ? chunks() : copying(chunks(), copy), (row) => {
      const kind = rowKindOf(row.key);
      if (kind === "keyring") keyring = decodeKeyring(row.payload);
      if (kind === "lineage") lineage = decodeLineage(row.payload);
      account ??= accountIn(row);
      onRow?.(row);
    }),
  );
  return { ...checked, location, path: isFile ? location : copy, keyring, lineage, account };
}

function accountIn({ key, payload }: SnapshotRow): string | undefined {
  if (rowKindOf(key) === "secret") return decodeSecret(payload).arn.split(":")[4];
  if (textOf(key) !== recordRowKey(authorityPlace)) return undefined;
  return recordTables.authority.decode(decodeRecord(payload).content).account;
}

async function* copying(
  chunks: AsyncIterable<Uint8Array>,
  path: string,
): AsyncGenerator<Uint8Array> {
  await using file = await open(path, "wx", 0o600);
  for await (const chunk of chunks) {
    await file.writeFile(chunk);
    yield chunk;
  }
}

/** Reads the rows of a checked backup again. */
export function withRows<Result>(
  { location, path = location, header }: CheckedBackup,
  read: (reading: BackupReading) => Promise<Result>,
): Promise<Result> {
  return naming(location, async () => {
    await using file = new ChunkReader(createReadStream(path));
    const reading = await readBackup(file);
    if (reading.header.digest !== header.digest) throw new BackupError("it changed while in use");
    return await read(reading);
  });
}

/** Says of whatever is wrong with a backup which one it is. */
async function naming<Result>(location: string, read: () => Promise<Result>): Promise<Result> {
  try {
    return await read();
  } catch (cause) {
    if (!(cause instanceof BackupError || cause instanceof StoreError)) throw cause;
    throw new OfflineRefusal(`Cannot use the backup ${location}: ${cause.message}`, { cause });
  }
}

export function factsOf(checked: CheckedBackup): readonly Fact[] {
  const { header, secretCount, valueCount, rowCount, keyring } = checked;
  return [
    ["file", "Backup", checked.location],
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

/** Each key by its id, with how many versions it has. */
function keysIn({ defaultKey: { keyId, versions } }: KeyringRecord): string {
  return `${keyId} (${versions.length} ${versions.length === 1 ? "version" : "versions"})`;
}
