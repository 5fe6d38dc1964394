// A page of one table, by the ids of its records.
import type { RecordTable } from "../../storage/codecs/record-table.ts";
import type { OperationCall } from "../operation-call.ts";
import type { AccessOperationName } from "../../contract/operations.ts";
import { openPosition, sealPosition } from "../page-token.ts";

export interface PageRequest {
  readonly maxResults?: number | undefined;
  readonly nextToken?: string | undefined;
}

const standardPageSize = 100;

/** Whoever calls has waited for the read barrier. Throws `invalid_next_token`. */
export async function readPage<Content>(
  call: OperationCall,
  operation: AccessOperationName,
  table: RecordTable<Content>,
  { maxResults: limit = standardPageSize, nextToken }: PageRequest,
): Promise<{ readonly records: readonly Content[]; readonly nextToken: string | undefined }> {
  const listing = { operation, query: table.name };
  // Sealed by this very function, for this very table.
  const after = openPosition(call, listing, nextToken) as string | undefined;
  const { view } = call.parts.group;
  const found = await view.records({ table: table.name, prefix: "", after, limit });
  const last = found.length < limit ? undefined : found.at(-1)?.id;
  return {
    records: found.map(({ content }) => table.decode(content)),
    nextToken: last === undefined ? undefined : sealPosition(call, listing, last),
  };
}
