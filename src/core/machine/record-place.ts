// Records: a region's data other than secrets, in tables that services read and write. The state
// machine stores them as opaque bytes, so a release that does not know a table can still apply a
// newer release's writes to it.

export interface RecordPlace {
  /** Lower-case words with hyphens. */
  readonly table: string;
  /** Unique in its table. */
  readonly id: string;
}

export interface StoredRecord {
  /** The revision of the change that wrote it, unique within the region. Always 0 in a journal. */
  readonly revision: number;
  readonly content: Uint8Array;
}

export interface FoundRecord extends StoredRecord {
  readonly id: string;
}

export interface RecordRange {
  readonly table: string;
  /** The ID prefix; empty for the whole table. */
  readonly prefix: string;
  /** Exclusive cursor: the last ID of the previous page. Absent for the first page. */
  readonly after: string | undefined;
  readonly limit: number;
}

/** A unique string key for a record. Table names never contain a zero byte. */
export function recordKey({ table, id }: RecordPlace): string {
  return `${table}\0${id}`;
}
