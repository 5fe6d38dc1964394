// The store that a destination names, and a backup read from one and checked.
import { createHash } from "node:crypto";
import { ChunkReader, checkBackup } from "../../storage/backups/backup-reader.ts";
import { parseS3Url } from "../../storage/backups/s3-url.ts";
import type { SnapshotRow } from "../../storage/snapshots/snapshot-rows.ts";
import type { BackupStore } from "./backup-store.ts";
import { directoryStore } from "./directory-store.ts";
import { resolveS3Access, type S3Settings } from "./s3-access.ts";
import { S3Store } from "./s3-store.ts";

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
  const checked = await checkBackup(source, onRow);
  return { ...checked, sizeBytes, sha256: hash.digest("hex") };
}
