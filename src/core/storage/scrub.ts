// The scrub: rereads all stored data while the node runs, in short slices that leave disk and CPU
// to requests. Otherwise, damage to rarely read data would be found only when it is needed,
// possibly on two nodes.
import { join } from "node:path";
import { decodeHead } from "./codecs/meta-rows.ts";
import {
  checkDerivedRows,
  checkedEntries,
  checkStateRows,
  needRow,
  type OnRow,
} from "./state/checked-rows.ts";
import { CorruptionError } from "./codecs/corruption.ts";
import type { Database, DatabaseView } from "./leveldb/database.ts";
import { MalformedBytesError } from "./codecs/internal-codec.ts";
import { OutrunError } from "./leveldb/point-in-time-view.ts";
import { entriesFrom, headKey } from "./codecs/keys.ts";
import { readManifest, type LiveTable } from "./leveldb/manifest.ts";
import { recordFileSteps } from "./leveldb/record-file.ts";
import { bytesOf, tableSteps } from "./leveldb/table-files.ts";
import { liveLogs } from "./leveldb/write-ahead-log.ts";

/** How many rows and entries one pass verified. */
export interface Scrubbed {
  readonly rows: number;
  readonly entries: number;
}

/** After a view expires, the scrub pauses as if it had read this many bytes, then retries. */
const restBytes = 64 * 1024 * 1024;

/**
 * Verifies every entry and row, including the log's chain and the state's digest. Throws
 * `CorruptionError`, or the error with which `pace` aborts.
 */
export async function scrubRows(database: Database, pace: Pace): Promise<Scrubbed> {
  const entries = await checkInView(database, pace, checkLog);
  const rows = await scrubState(database, pace);
  return { entries, rows: rows + (await checkInView(database, pace, checkDerivedRows)) };
}

/** Only the state rows and their digest. Returns their number. */
export function scrubState(database: Database, pace: Pace): Promise<number> {
  return checkInView(database, pace, checkStateRows);
}

/** Each part has its own view, so that concurrent writes are buffered only briefly. */
async function checkInView(
  database: Database,
  pace: Pace,
  check: (view: DatabaseView, onRow: OnRow) => Promise<number>,
): Promise<number> {
  for (;;) {
    const view = database.view();
    try {
      return await check(view, (bytes) => pace.step(bytes));
    } catch (cause) {
      if (cause instanceof MalformedBytesError) {
        throw new CorruptionError("a row", cause.message, { cause });
      }
      if (!(cause instanceof OutrunError)) throw cause;
    } finally {
      await view.close();
    }
    await pace.step(restBytes);
  }
}

async function checkLog(view: DatabaseView, onRow: OnRow): Promise<number> {
  const head = decodeHead(needRow(view, headKey, "the head"));
  view.narrow(entriesFrom(head.start.index));
  let count = 0;
  for await (const { bytes } of checkedEntries(view, head)) {
    count += 1;
    await onRow(bytes.length);
  }
  return count;
}

/**
 * Verifies LevelDB's manifest, tables and logs while LevelDB keeps writing. A file that LevelDB
 * deletes meanwhile is skipped. Throws the same errors as `scrubRows`.
 */
export async function scrubFiles(databasePath: string, pace: Pace): Promise<void> {
  const manifest = await readManifest(databasePath);
  if (manifest === undefined) {
    throw new CorruptionError(databasePath, "the database's manifest is missing");
  }
  for (const table of manifest.tables) await scrubTable(databasePath, table, pace);
  for (const path of await liveLogs(databasePath, manifest.logNumber)) await scrubLog(path, pace);
}

async function scrubTable(databasePath: string, table: LiveTable, pace: Pace): Promise<void> {
  const path = join(databasePath, table.fileName);
  const bytes = await bytesOf(path);
  const fault =
    bytes === undefined ? "a table is missing" : await paced(tableSteps(bytes, table), pace);
  if (fault === undefined) return;
  const live = await readManifest(databasePath);
  if (live?.tables.some(({ fileName }) => fileName === table.fileName) !== true) return;
  throw new CorruptionError(path, fault);
}

async function scrubLog(path: string, pace: Pace): Promise<void> {
  const bytes = await bytesOf(path);
  if (bytes === undefined) return;
  const { damage } = await paced(recordFileSteps(bytes), pace);
  // A bad tail is not corruption: LevelDB may be in the middle of writing that record.
  if (damage?.kind !== "followed") return;
  throw new CorruptionError(
    `${path}, byte ${damage.offset}`,
    `the write-ahead log is damaged: ${damage.found}`,
  );
}

async function paced<Result>(steps: Generator<number, Result>, pace: Pace): Promise<Result> {
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
    await pace.step(value);
  }
}

export interface PaceDeps {
  readonly bytesPerSecond: number;
  /** The maximum fraction of one CPU to use. */
  readonly cpuFraction?: number;
  readonly monotonicMs: () => number;
  /** Waits for `ms`. If it rejects, the scrub stops with that error. */
  readonly pause: (ms: number) => Promise<void>;
}

/** How long to work between pauses. */
const sliceMs = 1.5;
const usualCpuFraction = 0.05;

export class Pace {
  readonly #deps: PaceDeps;
  #begunMs: number;
  #bytes = 0;

  constructor(deps: PaceDeps) {
    this.#deps = deps;
    this.#begunMs = deps.monotonicMs();
  }

  /** Call after each small step, with the bytes it read. Returns a pause when a slice is over. */
  step(bytes: number): Promise<void> | undefined {
    this.#bytes += bytes;
    const workedMs = this.#deps.monotonicMs() - this.#begunMs;
    const forBytesMs = (this.#bytes / this.#deps.bytesPerSecond) * 1000;
    // Pause after each time slice, or once the byte rate limit calls for at least 10 ms.
    if (workedMs < sliceMs && forBytesMs < 10) return undefined;
    const { cpuFraction = usualCpuFraction } = this.#deps;
    return this.#rest(Math.ceil(Math.max(forBytesMs, workedMs / cpuFraction) - workedMs));
  }

  async #rest(ms: number): Promise<void> {
    await this.#deps.pause(ms);
    this.#begunMs = this.#deps.monotonicMs();
    this.#bytes = 0;
  }
}
