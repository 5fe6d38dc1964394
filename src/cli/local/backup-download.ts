// Saves a backup. A file appears under its name only when it is complete and durable.
// Standard output, a pipe or a device is written as the backup arrives, and is never replaced.
import { createHash } from "node:crypto";
import {
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  readlinkSync,
  realpathSync,
  statSync,
} from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { printValue } from "../../base/terminal.ts";
import type { BackupSummary, CreateBackupResponse } from "../../generated/public-contract.ts";
import { CommandError, UsageError } from "../core/errors.ts";
import { showProgress } from "../core/output.ts";
import { errorCode } from "../../base/errors.ts";
import { syncFolder } from "../../base/whole-file.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

/** The download is incomplete or corrupt, or a write failed. */
class DownloadError extends CommandError {
  override readonly name = "DownloadError";
  hint = "No file was kept. Fix the cause and run the command again.";
}

interface Destination {
  readonly file: string;
  /** Rejects unless a file that exists may be replaced. */
  readonly mayReplace: (file: string) => Promise<unknown>;
}

/** Throws `UsageError`, `DownloadError`. */
export async function saveBackup(
  pieces: AsyncIterable<CreateBackupResponse>,
  { file, mayReplace }: Destination,
): Promise<BackupSummary> {
  const refuse = (reason: string): UsageError =>
    new UsageError(`Cannot write a backup to "${file}": ${reason}`);
  if (file.startsWith("s3://")) {
    throw refuse(`pipe it, as in "${commandLine("backup create", "-")} | aws s3 cp - ${file}"`);
  }
  try {
    if (isStandardOutput(file)) {
      if (process.stdout.isTTY) throw refuse("standard output is a terminal; redirect it");
      return await stream(pieces, writeToStandardOutput, file);
    }
    const stats = statSync(file, { throwIfNoEntry: false });
    if (stats === undefined || stats.isFile()) {
      return await saveFile(pieces, { file: followLinks(file), mayReplace });
    }
    if (!stats.isFIFO() && !stats.isCharacterDevice()) throw refuse("it is not a file or a pipe");
    await using handle = await open(file, constants.O_WRONLY);
    return await stream(pieces, (bytes) => handle.writeFile(bytes), file);
  } catch (error) {
    throw asDownloadError(error, file);
  }
}

/** Whether `file` is standard output under any name, such as /dev/stdout. */
export function isStandardOutput(file: string): boolean {
  if (file === "-") return true;
  if (!/^\/(dev|proc)\//.test(file)) return false;
  const [named, own] = [statSync(file, { throwIfNoEntry: false }), fstatSync(1)];
  return named?.ino === own.ino && named.dev === own.dev;
}

async function writeToStandardOutput(bytes: Uint8Array): Promise<void> {
  if ((await printValue(bytes)) === "written") return;
  throw new DownloadError("The reader closed the pipe before the end of the backup");
}

async function stream(
  pieces: AsyncIterable<CreateBackupResponse>,
  write: (bytes: Uint8Array) => Promise<void>,
  file: string,
): Promise<BackupSummary> {
  try {
    return await writeAll(write, pieces);
  } catch (cause) {
    const error = asDownloadError(cause, file);
    if (error instanceof DownloadError) error.hint = "Discard what was written.";
    throw error;
  }
}

/** The file that a link names, even one that is not there yet: the link itself is kept. */
function followLinks(file: string): string {
  if (lstatSync(file, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return file;
  return followLinks(resolve(realpathSync(dirname(file)), readlinkSync(file)));
}

async function saveFile(
  pieces: AsyncIterable<CreateBackupResponse>,
  { file, mayReplace }: Destination,
): Promise<BackupSummary> {
  const existed = existsSync(file);
  if (existed) await mayReplace(file);
  const partial = `${file}.partial`;
  // Another download may be in progress, or one was interrupted.
  if (existsSync(partial)) await mayReplace(partial).then(() => rm(partial, { force: true }));
  const handle = await open(partial, "wx", 0o600);
  let isDone = false;
  const giveUp = (): void => {
    void rm(partial, { force: true }).finally(() => process.exit(130));
  };
  process.on("SIGINT", giveUp);
  process.on("SIGTERM", giveUp);
  try {
    const summary = await writeAll((bytes) => handle.writeFile(bytes), pieces);
    await handle.sync();
    await handle.close();
    // Another process may have created it in the meantime.
    if (!existed && existsSync(file)) await mayReplace(file);
    await rename(partial, file);
    await syncFolder(dirname(resolve(file)));
    isDone = true;
    return summary;
  } catch (error) {
    throw asDownloadError(error, partial);
  } finally {
    process.off("SIGINT", giveUp);
    process.off("SIGTERM", giveUp);
    // Closing twice does no harm.
    await handle.close();
    if (!isDone) await rm(partial, { force: true });
  }
}

async function writeAll(
  write: (bytes: Uint8Array) => Promise<void>,
  pieces: AsyncIterable<CreateBackupResponse>,
): Promise<BackupSummary> {
  const hash = createHash("sha256");
  let sizeBytes = 0;
  let summary: BackupSummary | undefined;
  using progress = showProgress("Bytes downloaded");
  for await (const piece of pieces) {
    if (piece.content !== undefined) {
      hash.update(piece.content);
      sizeBytes += piece.content.length;
      await write(piece.content);
      progress.update(sizeBytes);
    }
    summary = piece.summary ?? summary;
  }
  if (summary === undefined) throw new DownloadError("The backup stream ended early");
  if (summary.sha256 !== hash.digest("hex") || summary.sizeBytes !== sizeBytes) {
    throw new DownloadError("The downloaded backup does not match its checksum");
  }
  return summary;
}

function asDownloadError(error: unknown, file: string): unknown {
  const code = errorCode(error);
  if (code === undefined || !(error instanceof Error && "syscall" in error)) return error;
  return new DownloadError(`Cannot write a backup to "${file}": ${code}`, { cause: error });
}
