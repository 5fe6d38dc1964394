// Reads a table of records in the order of their IDs: all of it, or one page for a caller.
import type { FoundRecord, RecordRange } from "../machine/record-place.ts";
import type { QueryView } from "../machine/state-view.ts";
import type { OperationName } from "../../contract/operations.ts";
import type { RecordTable } from "../storage/codecs/record-table.ts";
import type { OperationCall } from "./operation-call.ts";
import { openPosition, sealPosition } from "./page-token.ts";
import { isShare, shareIdPrefix, type Share } from "./authorization/shares.ts";
import { recordTables } from "../storage/codecs/record-tables.ts";

/** `limit`: how many records are in memory together. */
export async function* recordsOf(
  view: Pick<QueryView, "records">,
  table: string,
  prefix = "",
  { limit = 1_000, after: start }: Partial<Pick<RecordRange, "limit" | "after">> = {},
): AsyncGenerator<FoundRecord> {
  for (let after = start; ;) {
    const page = await view.records({ table, prefix, after, limit });
    yield* page;
    if (page.length < limit) return;
    after = page.at(-1)?.id;
  }
}

/** The decoded records, each with its ID. */
export async function* contentsOf<Content>(
  view: Pick<QueryView, "records">,
  table: Table<Content>,
  prefix = "",
  after?: string,
): AsyncGenerator<readonly [Content, string]> {
  const range = { limit: defaultPageSize, after };
  for await (const { id, content } of recordsOf(view, table.name, prefix, range)) {
    yield [table.decode(content), id];
  }
}

/** For a table of bounded size. */
export async function allOf<Content>(
  view: Pick<QueryView, "records">,
  table: Table<Content>,
  prefix = "",
): Promise<readonly (readonly [Content, string])[]> {
  const all: (readonly [Content, string])[] = [];
  for await (const each of contentsOf(view, table, prefix)) all.push(each);
  return all;
}

export interface PageRequest<Content> {
  readonly maxResults?: number | undefined;
  readonly nextToken?: string | undefined;
  /** The inputs of `matches`. A pagination token is valid only for the same filter. */
  readonly filter?: Readonly<Record<string, string | boolean | undefined>>;
  readonly matches?: (record: Content, id: string) => boolean;
}

type Table<Content> = Pick<RecordTable<Content>, "name" | "decode">;

/** The ID of the last record read. In any table but the first, also that table's index. */
type Position = string | readonly [table: number, id: string];

function idIn(position: Position): string {
  return typeof position === "string" ? position : position[1];
}

const defaultPageSize = 100;

/** Bounds the cost of a filtered page, which may therefore be short or empty. */
const maxScanned = 1_000;

/** Call it behind a read barrier. Several tables are read in turn. Throws `invalid_next_token`. */
export async function readPage<Content>(
  call: OperationCall,
  operation: OperationName,
  from: Table<Content> | readonly Table<Content>[],
  { maxResults = defaultPageSize, nextToken, filter = {}, matches }: PageRequest<Content>,
): Promise<{ readonly records: readonly Content[]; readonly nextToken: string | undefined }> {
  const tables = "name" in from ? [from] : from;
  const conditions = Object.entries(filter).filter(([, value]) => value !== undefined);
  const query = [...tables.map(({ name }) => name), ...conditions.map(String)].join(" ");
  const listing = { operation, query };
  // The cast is safe: only this function creates tokens for this listing.
  const start = openPosition(call, listing, nextToken) as Position | undefined;
  const records: Content[] = [];
  let scanned = 0;
  for await (const [position, record] of scan(call, tables, start)) {
    if (matches?.(record, idIn(position)) ?? true) records.push(record);
    scanned += 1;
    if (records.length < maxResults && scanned < maxScanned) continue;
    return { records, nextToken: sealPosition(call, listing, position) };
  }
  return { records, nextToken: undefined };
}

async function* scan<Content>(
  { deps }: OperationCall,
  tables: readonly Table<Content>[],
  start: Position | undefined,
): AsyncGenerator<readonly [Position, Content]> {
  let [index, after] = typeof start === "object" ? start : [0, start];
  for (let table = tables[index]; table !== undefined; table = tables[index]) {
    const range = { table: table.name, prefix: "", after, limit: defaultPageSize };
    const found = await deps.group.view.records(range);
    for (const { id, content } of found) {
      yield [index === 0 ? id : [index, id], table.decode(content)];
    }
    after = found.length < range.limit ? undefined : found.at(-1)?.id;
    if (after === undefined) index += 1;
  }
}

/** Every share that is in force at that time. */
export async function allShares(view: QueryView, now: number): Promise<readonly Share[]> {
  const shares: Share[] = [];
  for await (const [{ grants }] of contentsOf(view, recordTables.grants, shareIdPrefix)) {
    shares.push(...grants.filter(isShare).filter(({ expiresAt = Infinity }) => expiresAt > now));
  }
  return shares;
}
