// The names that another region has offered, stored before their documents arrive. If that region
// is lost, the failover can list what is missing.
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
  // Usually both lists are empty.
  if (names.join(" ") === known.join(" ")) return;
  await changeRecords(call, (records) => {
    records.put(table, region, { names, heardAt: call.deps.clock.now() });
  });
}

/** The announcement without the secrets that arrived, written in the same entry as they are. */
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
