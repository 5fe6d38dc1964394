// Reads LevelDB's manifest, which names the live tables and the oldest live write-ahead log. A
// crash leaves other files, some incomplete, which LevelDB deletes. It would also delete every file
// that a damaged manifest no longer names, so the manifest is verified first.
import { existsSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { ByteReader, suffixLength, UnexpectedEndError } from "./encoding.ts";
import { damagedFile } from "../codecs/corruption.ts";
import { readRecordFile } from "./record-file.ts";

export interface LiveTable {
  readonly fileName: string;
  /** In bytes, as it was when LevelDB finished it. */
  readonly length: number;
  /** Its lowest and highest keys. */
  readonly first: Uint8Array;
  readonly last: Uint8Array;
}

export interface Manifest {
  readonly tables: readonly LiveTable[];
  /** The oldest write-ahead log that is not in the tables; 0 before there was one. */
  readonly logNumber: number;
}

/**
 * Returns the manifest as of its last complete record, or `undefined` if there is no database yet.
 * A crash may truncate the last record, in which case LevelDB has not acted on it.
 *
 * Throws `CorruptionError` for any other damage.
 */
export async function readManifest(databasePath: string): Promise<Manifest | undefined> {
  const current = join(databasePath, "CURRENT");
  if (!existsSync(current)) {
    const left = existsSync(databasePath) ? await readdir(databasePath) : [];
    if (!left.some((name) => /\.(?:ldb|log)$/.test(name))) return undefined;
    throw damagedFile(current, "the file that names the manifest is missing");
  }
  const name = await readFile(current, "latin1");
  if (!/^MANIFEST-\d+\n$/.test(name)) {
    throw damagedFile(current, "the file that names the manifest is malformed");
  }
  const path = join(databasePath, name.trimEnd());
  if (!existsSync(path)) throw damagedFile(path, "the manifest is missing");
  const { records, damage } = readRecordFile(await readFile(path));
  // Only truncation is tolerated: LevelDB rejects a manifest whose last record is garbled.
  if (damage !== undefined && damage.kind !== "cut") {
    throw damagedFile(`${path}, byte ${damage.offset}`, `the manifest is damaged: ${damage.found}`);
  }
  return manifestOf(path, records);
}

/** LevelDB's file name for a table or a log. */
export function numberedFile(number: number, extension: "ldb" | "log"): string {
  return `${String(number).padStart(6, "0")}.${extension}`;
}

interface Edited {
  readonly tables: Map<number, LiveTable>;
  /**
   * By tag. A manifest that `CURRENT` names has the three required numbers in its first records.
   */
  readonly numbers: Map<number, number>;
}

function manifestOf(path: string, records: readonly Uint8Array[]): Manifest {
  const edited: Edited = { tables: new Map(), numbers: new Map() };
  try {
    for (const record of records) applyEdit(edited, record);
  } catch (cause) {
    if (!(cause instanceof UnexpectedEndError)) throw cause;
    throw damagedFile(path, "the manifest is malformed", { cause });
  }
  const { tables, numbers } = edited;
  const logNumber = numbers.get(tags.logNumber);
  const isWhole = numbers.has(tags.nextFileNumber) && numbers.has(tags.lastSequence);
  if (logNumber === undefined || !isWhole) throw damagedFile(path, "the manifest is truncated");
  return { tables: [...tables.values()], logNumber };
}

const tags = {
  comparator: 1,
  logNumber: 2,
  nextFileNumber: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedFile: 6,
  newFile: 7,
  previousLogNumber: 9,
} as const;

function applyEdit(edited: Edited, record: Uint8Array): void {
  const reader = new ByteReader(record);
  while (!reader.isAtEnd) {
    const tag = reader.varint();
    switch (tag) {
      case tags.comparator:
        reader.prefixed();
        break;
      case tags.logNumber:
      case tags.nextFileNumber:
      case tags.lastSequence:
      case tags.previousLogNumber:
        edited.numbers.set(tag, reader.varint());
        break;
      case tags.compactPointer:
        reader.varint();
        reader.prefixed();
        break;
      case tags.deletedFile:
        reader.varint();
        edited.tables.delete(reader.varint());
        break;
      case tags.newFile:
        addTable(edited.tables, reader);
        break;
      default:
        throw new UnexpectedEndError("Cannot read a manifest: it contains an unknown tag");
    }
  }
}

function addTable(tables: Map<number, LiveTable>, reader: ByteReader): void {
  reader.varint();
  const number = reader.varint();
  tables.set(number, {
    fileName: numberedFile(number, "ldb"),
    length: reader.varint(),
    first: reader.prefixed().subarray(0, -suffixLength),
    last: reader.prefixed().subarray(0, -suffixLength),
  });
}
