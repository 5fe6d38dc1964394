// A backup read from its first byte to its last, and what there is to tell of it.
import { createReadStream } from "node:fs";
import { open, stat } from "node:fs/promises";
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
import { showProgress } from "../../base/progress.ts";
import { StoreError, parseBackupName, type BackupStore } from "../backups/backup-store.ts";
import { checkChunks, openStore, type CheckedBytes } from "../backups/open-store.ts";
import { loadConfiguration } from "../config/config.ts";
import { OfflineRefusal, time, type Fact } from "./report.ts";
import { parseS3Url, type S3Url } from "../../storage/backups/s3-url.ts";
import type { S3Settings } from "../backups/s3-store.ts";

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
  using progress = showProgress("Reading the backup's rows");
  const checked = await naming(location, () =>
    checkChunks(copy === undefined ? chunks() : copying(chunks(), copy), (row) => {
      const kind = rowKindOf(row.key);
      if (kind === "keyring") keyring = decodeKeyring(row.payload);
      if (kind === "lineage") lineage = decodeLineage(row.payload);
      account ??= accountIn(row);
      onRow?.(row);
      progress.advance();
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
    ["nodeId", "Created by node", header.nodeId],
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

// Where an offline command reads a backup from: a file, a pipe, `-` or an S3 object. A directory or
// an S3 prefix stands for the newest scheduled backup in it.

interface BackupSource {
  /** The path or URL that is read. */
  readonly location: string;
  /** Whether `location` is a regular file, which can be read again. */
  readonly isFile: boolean;
  readonly chunks: () => AsyncIterable<Uint8Array>;
}

/** A socket, which a parent process may pass as standard input, cannot be opened by its path. */
export function isStandardInput(path: string): boolean {
  return path === "-" || path === "/dev/stdin";
}

/** Throws `BackupError` and `StoreError`. */
async function findBackup(file: string, s3: S3Settings = {}): Promise<BackupSource> {
  if (isStandardInput(file)) {
    if (process.stdin.isTTY) throw new BackupError("standard input is a terminal");
    return { location: file, isFile: false, chunks: () => process.stdin };
  }
  if (file.startsWith("s3://")) return findInBucket(file, parseS3Url(file), s3);
  const stats = await stat(file).catch((cause: unknown) => {
    const { code = "unknown error" } = cause as NodeJS.ErrnoException;
    throw new BackupError(`it cannot be opened (${code})`, { cause });
  });
  if (!stats.isDirectory()) {
    return { location: file, isFile: stats.isFile(), chunks: () => createReadStream(file) };
  }
  const store = await openStore({ to: file });
  return findBackup(store.locationOf(await newestIn(store)));
}

async function findInBucket(
  file: string,
  url: S3Url | undefined,
  s3: S3Settings,
): Promise<BackupSource> {
  if (url === undefined) throw new BackupError("it is not of the form s3://bucket/key");
  const given = url.key.slice(url.key.lastIndexOf("/") + 1);
  const store = await openStore({ ...s3, to: file.slice(0, file.length - given.length) });
  const name = given === "" ? await newestIn(store) : given;
  return { location: store.locationOf(name), isFile: false, chunks: () => store.read(name) };
}

/** Which of several clusters is meant, only the operator knows. */
async function newestIn(store: BackupStore): Promise<string> {
  const newest = new Map<string, { readonly name: string; readonly sequence: number }>();
  for (const name of await store.list()) {
    const { clusterId, sequence = 0 } = parseBackupName(name) ?? {};
    if (clusterId !== undefined && sequence > (newest.get(clusterId)?.sequence ?? 0)) {
      newest.set(clusterId, { name, sequence });
    }
  }
  const names = [...newest.values()].map(({ name }) => name).sort();
  const [only] = names;
  if (only === undefined) {
    throw new BackupError("it is not a file, and holds no scheduled backup. Name the backup file");
  }
  if (names.length === 1) return only;
  const lines = names.map((name) => `\n  ${store.locationOf(name)}`).join("");
  throw new BackupError(`it holds backups of several clusters. Name one; the newest are:${lines}`);
}
