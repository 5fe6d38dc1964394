// Counts the rows of a closed store: those of state generations 1, 2 and later, and log entries.
import { join } from "node:path";
import { logIndex } from "../../../../src/base/ids.ts";
import {
  allStateRows,
  entriesFrom,
  stateRowsOf,
} from "../../../../src/core/storage/codecs/keys.ts";
import { openDatabase } from "../../../../src/core/storage/leveldb/database.ts";

export async function rowsOnDisk(directory: string): Promise<{ state: number[]; entries: number }> {
  const database = await openDatabase(join(directory, "db"));
  const count = async (range: Parameters<typeof database.scan>[0]): Promise<number> => {
    let rows = 0;
    for await (const row of database.scan(range)) rows += row.length / 2;
    return rows;
  };
  const state = [await count(allStateRows(1)), await count(allStateRows(2))];
  state.push(await count(stateRowsOf({ from: 3, below: 9 })));
  const entries = await count(entriesFrom(logIndex(0)));
  await database.close();
  return { state, entries };
}
