// Decides how large a node's audit files may grow, and which of them to delete.
//
// Three rules delete the oldest files. None of them touches the open file or the one before it.
//
// 1. The log never exceeds `keptBytes`.
// 2. The log leaves twice as much space free as the node needs to accept writes. This rule spares
//    the files that an archive or a collector has not received yet.
// 3. The log leaves space for two more files. Without that it could soon not be written, and the
//    node would serve no value, so this rule spares nothing.
//
// For example, on a 10 GiB volume with default settings, writes are rejected below 256 MiB of free
// space. The log grows until 512 MiB are free. If the archive is down, it goes on growing until
// 128 MiB are free, and only then are records lost.

export interface StoredFile {
  readonly name: string;
  readonly number: number;
  readonly bytes: number;
}

export interface RetentionLimits {
  readonly fileBytes: number;
  readonly keptBytes: number;
}

/** The disk that holds the audit directory. */
export interface AuditDisk {
  readonly freeBytes: number;
  /** With less free space than this on its data disk, a node rejects writes. */
  readonly lowBytes: number;
}

export interface RetentionState {
  /** The oldest first. The last one is open. */
  readonly files: readonly StoredFile[];
  readonly limits: RetentionLimits;
  readonly disk: AuditDisk;
  /** The number of the oldest file that a destination still awaits, or Infinity. */
  readonly firstAwaited: number;
}

export interface RetentionPlan {
  /** The size at which the next file begins. */
  readonly fileBytes: number;
  /** The oldest first. */
  readonly surplus: readonly StoredFile[];
}

const alwaysKeptFiles = 2;
const minFileBytes = 1_048_576;

export function planRetention(state: RetentionState): RetentionPlan {
  const { files, limits, disk, firstAwaited } = state;
  const fileBytes = fittingFileBytes(state);
  // The open file counts with the size that it will reach.
  let logBytes = totalBytes(files.slice(0, -1)) + fileBytes;
  let { freeBytes } = disk;
  const surplus: StoredFile[] = [];
  for (const file of files.slice(0, -alwaysKeptFiles)) {
    const exceedsLimit = logBytes > limits.keptBytes;
    const endangersWrites = freeBytes < 2 * disk.lowBytes && file.number < firstAwaited;
    const endangersLog = freeBytes < 2 * fileBytes;
    if (!exceedsLimit && !endangersWrites && !endangersLog) break;
    surplus.push(file);
    logBytes -= file.bytes;
    freeBytes += file.bytes;
  }
  return { fileBytes, surplus };
}

/**
 * A file takes at most a quarter of `keptBytes` and 1/32 of the space that the log can use, because
 * two files are never deleted. Otherwise two files of the default 64 MiB would fill a small disk by
 * themselves.
 */
function fittingFileBytes({ files, limits, disk }: RetentionState): number {
  const usableBytes = totalBytes(files) + disk.freeBytes;
  const fittingBytes = Math.floor(Math.min(limits.keptBytes / 4, usableBytes / 32));
  return Math.min(limits.fileBytes, Math.max(fittingBytes, minFileBytes));
}

function totalBytes(files: readonly StoredFile[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}
