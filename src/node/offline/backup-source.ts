// Where an offline command reads a backup from: a file, a pipe, `-` or an S3 object. A directory or
// an S3 prefix stands for the newest scheduled backup in it.
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { BackupError } from "../../storage/backups/backup-format.ts";
import { parseS3Url, type S3Url } from "../../storage/backups/s3-url.ts";
import { parseBackupName, type BackupStore } from "../backups/backup-store.ts";
import { openStore } from "../backups/open-store.ts";
import type { S3Settings } from "../backups/s3-access.ts";

export interface BackupSource {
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
export async function findBackup(file: string, s3: S3Settings = {}): Promise<BackupSource> {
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
  if (only === undefined) throw new BackupError("it is not a file, and holds no scheduled backup");
  if (names.length === 1) return only;
  const lines = names.map((name) => `\n  ${store.locationOf(name)}`).join("");
  throw new BackupError(`it holds backups of several clusters. Name one; the newest are:${lines}`);
}
