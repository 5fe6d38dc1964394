// What another region has said that it would send, written down before it comes: if that region is
// lost then, whoever leads here can tell what did not arrive.
import type { RecordWrite } from "../../machine/change-records.ts";
import { changeRecords } from "../../services/change-records.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import type { OperationCall } from "../../services/operation-call.ts";
import { outcomes } from "../region-wire.ts";
import type { ReceivedItem } from "./receive-items.ts";

const { "region-announcement": table } = recordTables;

type Call = Pick<OperationCall, "deps" | "caller">;

export async function noteAnnounced(
  call: Call,
  region: string,
  names: readonly string[],
): Promise<void> {
  const known = readRecord(call.deps.group.view, table, region)?.names ?? [];
  // Most often nothing is told, and nothing was.
  if (names.join(" ") === known.join(" ")) return;
  await changeRecords(call, (records) => {
    records.put(table, region, { names, heardAt: call.deps.clock.now() });
  });
}

/** What is left of it once a parcel is written down: in the same change. */
export function stillAnnounced(
  { deps }: Call,
  region: string,
  received: readonly ReceivedItem[],
): readonly RecordWrite[] {
  const known = readRecord(deps.group.view, table, region);
  const arrived = new Set(
    received.flatMap(({ name, answer }) =>
      answer.outcome === outcomes.ITEM_OUTCOME_DONE ? [name] : [],
    ),
  );
  if (known?.names.some((name) => arrived.has(name)) !== true) return [];
  const names = known.names.filter((name) => !arrived.has(name));
  return [{ table: table.name, id: region, content: table.encode({ ...known, names }) }];
}
