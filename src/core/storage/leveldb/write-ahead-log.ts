// Verifies LevelDB's write-ahead logs before LevelDB reads them. While opening, LevelDB silently
// skips damaged records and then deletes the file, after which an operator can no longer repair the
// database with an intact copy.
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { hasSameBytes } from "../../../base/bytes.ts";
import { ByteReader, UnexpectedEndError } from "./encoding.ts";
import { damagedFile, type CorruptionError } from "../codecs/corruption.ts";
import { readRecordFile, recordFileSteps, type Damage } from "./record-file.ts";
import { numberedFile } from "./manifest.ts";

export interface WrittenAhead {
  /** The torn log if there is one, otherwise the newest. `undefined` if no log exists yet. */
  readonly path: string | undefined;
  /** The complete batches of all live logs, oldest first. */
  readonly batches: readonly Uint8Array[];
  /** Damage at the very end, which either a crash or corruption may have caused. */
  readonly torn: Damage | undefined;
}

/**
 * Reads every log from number `first` on. Throws `CorruptionError` when one is missing, or damaged
 * with anything after the damage: a later record, or a later log that is not empty.
 */
export async function readLogs(databasePath: string, first: number): Promise<WrittenAhead> {
  const paths = await liveLogs(databasePath, first);
  requireNamed(join(databasePath, numberedFile(first, "log")), first, paths);
  let batches: readonly Uint8Array[] = [];
  let torn: { readonly path: string; readonly damage: Damage } | undefined;
  for (const path of paths) {
    const file = await readFile(path);
    if (torn !== undefined && file.length > 0) throw damagedLog(torn.path, torn.damage);
    const { records, damage } = readRecordFile(file);
    if (damage?.kind === "followed") throw damagedLog(path, damage);
    if (damage !== undefined) torn = { path, damage };
    batches = [...batches, ...records];
  }
  return { path: torn?.path ?? paths.at(-1), batches, torn: torn?.damage };
}

/** LevelDB creates a log before the manifest names it, and never deletes a log that is named. */
function requireNamed(named: string, number: number, paths: readonly string[]): void {
  if (number === 0 || paths[0] === named) return;
  throw damagedFile(named, "the write-ahead log is missing");
}

/** The paths of the existing logs from number `first` on, oldest first. */
export async function liveLogs(databasePath: string, first: number): Promise<readonly string[]> {
  const numbers = (await readdir(databasePath))
    .flatMap((name) => /^(\d+)\.log$/.exec(name)?.[1] ?? [])
    .map(Number)
    .filter((number) => number >= first)
    .sort((one, other) => one - other);
  return numbers.map((number) => join(databasePath, numberedFile(number, "log")));
}

function damagedLog(path: string, { offset, found }: Damage): CorruptionError {
  return damagedFile(
    `${path}, byte ${offset}`,
    `the write-ahead log is damaged before its last record: ${found}`,
  );
}

/** In a batch: its first sequence number and the count of its changes. */
const batchHeaderLength = 12;
const changeTags = { del: 0, put: 1 } as const;

/** The value of the last put of `key` in `batches`. Deletions are ignored. */
export function lastWritten(
  batches: readonly Uint8Array[],
  key: Uint8Array,
): Uint8Array | undefined {
  for (let at = batches.length - 1; at >= 0; at -= 1) {
    const value = writtenIn(batches[at] ?? new Uint8Array(), key);
    if (value !== undefined) return value;
  }
  return undefined;
}

function writtenIn(batch: Uint8Array, wanted: Uint8Array): Uint8Array | undefined {
  let last: Uint8Array | undefined;
  forEachChange(batch, (key, value) => {
    if (hasSameBytes(key, wanted)) last = value ?? last;
  });
  return last;
}

/** The value of a deletion is undefined. */
function forEachChange(
  batch: Uint8Array,
  visit: (key: Uint8Array, value: Uint8Array | undefined) => void,
): void {
  const reader = new ByteReader(batch.subarray(batchHeaderLength));
  while (!reader.isAtEnd) {
    const tag = reader.varint();
    if (tag !== changeTags.put && tag !== changeTags.del) {
      throw new UnexpectedEndError("Cannot read a batch: it contains an unknown tag");
    }
    visit(reader.prefixed(), tag === changeTags.put ? reader.prefixed() : undefined);
  }
}

/** The logs from number `first` on. Throws `CorruptionError` if that one is missing. */
export async function logFiles(databasePath: string, first: number): Promise<readonly Buffer[]> {
  const paths = await liveLogs(databasePath, first);
  requireNamed(join(databasePath, numberedFile(first, "log")), first, paths);
  return Promise.all(paths.map((path) => readFile(path)));
}

/** The event loop turns after this many bytes of a log. */
const turnBytes = 256 * 1024;

/** Visits the key of every change in a log. Throws `UnexpectedEndError` for any damage. */
export async function visitLoggedKeys(
  file: Uint8Array,
  visit: (key: Uint8Array) => void,
): Promise<void> {
  let bytes = 0;
  const isTurnOver = (more: number): boolean => {
    bytes = (bytes % turnBytes) + more;
    return bytes >= turnBytes;
  };
  const steps = recordFileSteps(file);
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) if (isTurnOver(step.value)) await nextTurn();
  const { records, damage } = step.value;
  if (damage !== undefined) throw new UnexpectedEndError(`Cannot read a log: ${damage.found}`);
  for (const batch of records) {
    forEachChange(batch, visit);
    if (isTurnOver(batch.length)) await nextTurn();
  }
}
