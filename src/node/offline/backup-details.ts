// Reads and verifies a whole backup, and summarizes it for a report.
import { createReadStream } from "node:fs";
import { open, stat } from "node:fs/promises";
import { hex, textOf } from "../../base/bytes.ts";
import type { KeyringRecord } from "../../core/keys/keyring-record.ts";
import { authorityPlace } from "../../core/services/cluster/region-authority.ts";
import {
  ChunkReader,
  readBackup,
  type BackupReading,
} from "../../core/storage/backups/backup-reader.ts";
import { BackupError } from "../../core/storage/backups/backup-format.ts";
import { recordRowKey, rowKindOf } from "../../core/storage/codecs/keys.ts";
import { decodeLineage, type LineageStep } from "../../core/storage/codecs/lineage-row.ts";
import { decodeKeyring, decodeRecord, decodeSecret } from "../../core/storage/codecs/row-codec.ts";
import type { SnapshotRow } from "../../core/storage/snapshots/snapshot-rows.ts";
import { digestBytes } from "../../core/storage/codecs/state-digest.ts";
import { showProgress } from "../../base/progress.ts";
import {
  backupTime,
  StoreError,
  parseBackupName,
  type BackupName,
  type BackupStore,
  checkChunks,
  openStore,
  type CheckedBytes,
  type S3Settings,
} from "../../features/backups/api.ts";
import { loadConfiguration } from "../config/config.ts";
import { decodeSettings, type RecordedSettings } from "../config/region-settings.ts";
import { OfflineRefusal, time, type Fact } from "./report.ts";
import { parseS3Url, type S3Url } from "../../core/storage/backups/s3-url.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

export interface CheckedBackup extends CheckedBytes {
  /** The path or URL that was read. */
  readonly location: string;
  /** A regular file with the same bytes. Absent for a stream that was read without `copyTo`. */
  readonly path: string | undefined;
  readonly keyring: KeyringRecord | undefined;
  readonly lineage: readonly LineageStep[];
  /** Unknown for a region that has no secret and is not its own CA. */
  readonly account: string | undefined;
  readonly settings: RecordedSettings | undefined;
}

interface ReadOptions {
  /** A node's configuration, for the S3 settings of its `backup` section. */
  readonly config?: string | undefined;
  /** A pipe or a download is copied to this new file, so that it can be read again. */
  readonly copyTo?: string;
  readonly onRow?: (row: SnapshotRow) => void;
}

/** `file`: see `BackupSource`. Throws `OfflineRefusal` for a backup that is not intact. */
export async function readWholeBackup(
  file: string,
  { config, copyTo, onRow }: ReadOptions = {},
): Promise<CheckedBackup> {
  const s3 = config === undefined ? undefined : loadConfiguration(config).backup;
  const {
    location,
    isFile,
    chunks,
    candidates = [],
  } = await naming(file, () => findBackup(file, s3));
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
  requireSuccessor(file, candidates, lineage);
  const [path, settings] = [isFile ? location : copy, decodeSettings(checked.header.settings)];
  return { ...checked, location, path, keyring, lineage, account, settings };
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

/** Rethrows a `BackupError` or `StoreError` as an `OfflineRefusal` that names the backup. */
async function naming<Result>(location: string, read: () => Promise<Result>): Promise<Result> {
  try {
    return await read();
  } catch (cause) {
    if (!(cause instanceof BackupError || cause instanceof StoreError)) throw cause;
    throw new OfflineRefusal(`Cannot use the backup ${location}: ${cause.message}`, { cause });
  }
}

export function detailsOf(checked: CheckedBackup): readonly Fact[] {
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
    ["settings", "Settings", settingsIn(checked)],
    ["stateDigest", "State digest", hex(digestBytes(header.digest))],
  ];
}

function settingsIn({ settings }: CheckedBackup): string {
  if (settings === undefined) return "not recorded: keep a copy of a node's configuration";
  return Object.keys(settings).join(", ") || "the defaults";
}

/** The default key's ID and its number of versions. */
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
  /** For a directory or prefix: each cluster's newest backup there. The last is the one read. */
  readonly candidates?: readonly Candidate[];
}

interface Candidate extends BackupName {
  readonly name: string;
  readonly location: string;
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
  const { location, candidates } = await newestIn(store);
  return { ...(await findBackup(location)), candidates };
}

async function findInBucket(
  file: string,
  url: S3Url | undefined,
  s3: S3Settings,
): Promise<BackupSource> {
  if (url === undefined) throw new BackupError("it is not of the form s3://bucket/key");
  const given = url.key.slice(url.key.lastIndexOf("/") + 1);
  const store = await openStore({ ...s3, to: file.slice(0, file.length - given.length) });
  const { name, candidates } =
    given === "" ? await newestIn(store) : { name: given, candidates: [] };
  const chunks = (): AsyncIterable<Uint8Array> => store.read(name);
  return { location: store.locationOf(name), isFile: false, chunks, candidates };
}

async function newestIn(
  store: BackupStore,
): Promise<Candidate & { readonly candidates: readonly Candidate[] }> {
  const byCluster = new Map<string, Candidate>();
  for (const name of await store.list()) {
    const parsed = parseBackupName(name);
    if (parsed && parsed.sequence > (byCluster.get(parsed.clusterId)?.sequence ?? 0)) {
      byCluster.set(parsed.clusterId, { ...parsed, name, location: store.locationOf(name) });
    }
  }
  const candidates = [...byCluster.values()].sort((one, other) => (one.name < other.name ? -1 : 1));
  const newest = candidates.at(-1);
  if (newest !== undefined) return { ...newest, candidates };
  throw new BackupError("it is not a file, and holds no scheduled backup. Name the backup file");
}

/**
 * The newest backup is the right one only if its cluster was recovered from all the others, after
 * their last backups. A region that was bootstrapped empty, or a drill, may have written there too.
 */
function requireSuccessor(
  file: string,
  candidates: readonly Candidate[],
  lineage: readonly LineageStep[],
): void {
  const isSuperseded = (other: Candidate): boolean =>
    lineage.some((step) => step.clusterId === other.clusterId && other.time <= backupTime(step.at));
  if (candidates.slice(0, -1).every(isSuperseded)) return;
  const lines = candidates.map(({ location }) => `\n  ${location}`).join("");
  throw new OfflineRefusal(
    `Cannot use the backup ${file}: it holds backups of several clusters, and the newest does not continue the others. Name one; the newest are:${lines}`,
  );
}
