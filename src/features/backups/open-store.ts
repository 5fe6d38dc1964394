// Opens the backup store for a destination, and reads and verifies a backup.
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { mkdir, open, readdir, rename, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { ChunkReader } from "../../core/storage/backups/backup-reader.ts";
import { checkBackup } from "../../core/storage/backups/backup-reader.ts";
import { parseS3Url } from "../../core/storage/backups/s3-url.ts";
import type { SnapshotRow } from "../../core/storage/snapshots/snapshot-rows.ts";
import type { BackupStore } from "./backup-store.ts";
import { resolveS3Access, S3Store, type S3Settings } from "./s3-store.ts";
import { rowKindOf } from "../../core/storage/codecs/keys.ts";
import { decodeKeyring } from "../../core/storage/codecs/row-codec.ts";

/** Reads the credentials again each time, so they can be rotated. Throws `StoreError`. */
export async function openStore(
  settings: S3Settings & { readonly to: string },
  signal?: AbortSignal,
): Promise<BackupStore> {
  const url = parseS3Url(settings.to);
  if (url === undefined) return directoryStore(settings.to, signal);
  return new S3Store(url, await resolveS3Access(settings, process.env), signal);
}

export type CheckedBytes = Awaited<ReturnType<typeof checkBackup>> & {
  readonly sizeBytes: number;
  /** Of the whole file, in hex. */
  readonly sha256: string;
  /** Identifies the unseal key that opens the backup. */
  readonly sealId: string | undefined;
};

/** Reads a whole backup and checks every byte. Throws `BackupError`, and what `chunks` does. */
export async function checkChunks(
  chunks: AsyncIterable<Uint8Array>,
  onRow?: (row: SnapshotRow) => void,
): Promise<CheckedBytes> {
  const hash = createHash("sha256");
  let sizeBytes = 0;
  async function* measured(): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      hash.update(chunk);
      sizeBytes += chunk.length;
      yield chunk;
    }
  }
  await using source = new ChunkReader(measured());
  let sealId: string | undefined;
  const checked = await checkBackup(source, (row) => {
    if (rowKindOf(row.key) === "keyring") ({ sealId } = decodeKeyring(row.payload));
    onRow?.(row);
  });
  return { ...checked, sealId, sizeBytes, sha256: hash.digest("hex") };
}

// Backups in a directory. A file is written as NAME.partial, synced, and then renamed.

const partialSuffix = ".partial";

/** From `directory` up to its ancestor `last`: a new directory is an entry of its parent. */
async function syncDirectories(directory: string, last: string): Promise<void> {
  await using folder = await open(directory, "r");
  await folder.sync();
  if (relative(directory, last) !== "") await syncDirectories(dirname(directory), last);
}

export function directoryStore(directory: string, signal?: AbortSignal): BackupStore {
  const locationOf = (name: string): string => join(directory, name);
  const remove = (name: string): Promise<void> => rm(locationOf(name), { force: true });
  return {
    locationOf,
    write: async (name, pieces) => {
      const created = await mkdir(directory, { recursive: true, mode: 0o700 });
      const partial = locationOf(name + partialSuffix);
      try {
        await using file = await open(partial, "wx", 0o600);
        await writeFile(file, pieces, { signal });
        await file.sync();
        await rename(partial, locationOf(name));
      } finally {
        await rm(partial, { force: true });
      }
      await syncDirectories(directory, created === undefined ? directory : dirname(created));
    },
    read: (name) => createReadStream(locationOf(name), { signal }),
    list: () => readdir(directory),
    sizeOf: async (name) =>
      (await readdir(directory)).includes(name) ? (await stat(locationOf(name))).size : undefined,
    folders: async () => {
      const entries = await readdir(directory, { withFileTypes: true });
      return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
    },
    remove,
    removeUnfinished: async (isOwn) => {
      const partials = (await readdir(directory)).filter((name) => name.endsWith(partialSuffix));
      for (const name of partials) {
        if (isOwn(name.slice(0, -partialSuffix.length))) await remove(name);
      }
    },
  };
}
