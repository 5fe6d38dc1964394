// Verifies LevelDB's files before LevelDB opens them. Its handling of corruption is irreversible:
// it drops parts of a log and deletes the file, or aborts the process. These checks only read, so
// after a failure an intact copy of the damaged file is enough to repair the node.
import { damagedFile } from "./codecs/corruption.ts";
import { UnexpectedEndError } from "./leveldb/encoding.ts";
import { unframe } from "./codecs/frame.ts";
import { decodeHead } from "./codecs/meta-rows.ts";
import { MalformedBytesError } from "./codecs/internal-codec.ts";
import { headKey } from "./codecs/keys.ts";
import { readManifest, type Manifest } from "./leveldb/manifest.ts";
import { checkTables, newestInTable, type TableRow } from "./leveldb/table-files.ts";
import { lastWritten, readLogs, type WrittenAhead } from "./leveldb/write-ahead-log.ts";

/**
 * Throws a `CorruptionError` that names the damaged file, or the truncated log if the files hold
 * fewer than `watermarkBatch` batches. Changes nothing on disk.
 */
export async function checkFiles(databasePath: string, watermarkBatch: number): Promise<void> {
  const manifest = await readManifest(databasePath);
  if (manifest === undefined) {
    // The first start was interrupted before any batch was written.
    if (watermarkBatch === 0) return;
    throw damagedFile(databasePath, "the database's manifest is missing");
  }
  const ahead = await readLogs(databasePath, manifest.logNumber);
  const batch = lastBatch(ahead, await headInTables(databasePath, manifest));
  if (batch >= watermarkBatch) return;
  const { path, torn } = ahead;
  const where = torn === undefined ? (path ?? databasePath) : `${path}, byte ${torn.offset}`;
  const lost = `the last ${watermarkBatch - batch} of ${watermarkBatch} written batches are missing`;
  throw damagedFile(where, torn === undefined ? lost : `${lost}: ${torn.found}`);
}

/** Verifies each live table, and returns the newest head row in any of them. */
async function headInTables(
  databasePath: string,
  { tables }: Manifest,
): Promise<TableRow | undefined> {
  let newest: TableRow | undefined;
  await checkTables(databasePath, tables, (bytes) => {
    const head = newestInTable(bytes, headKey);
    if (head !== undefined && (newest === undefined || head.sequence > newest.sequence)) {
      newest = head;
    }
  });
  return newest;
}

/** The number of batches in the files. A head row in the logs is newer than any in the tables. */
function lastBatch({ batches }: WrittenAhead, inTables: TableRow | undefined): number {
  try {
    const framed = lastWritten(batches, headKey) ?? inTables?.value;
    return framed === undefined ? 0 : decodeHead(unframe(headKey, framed, "the head")).batch;
  } catch (cause) {
    if (!(cause instanceof UnexpectedEndError || cause instanceof MalformedBytesError)) throw cause;
    throw damagedFile("the head", cause.message, { cause });
  }
}
