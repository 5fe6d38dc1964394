// The names that another region has offered, stored before their documents arrive. If that region
// is lost, the failover can list what is missing.
import type { RecordWrite } from "../../../core/machine/change-records.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { outcomes } from "../region-wire.ts";
import type { ReceivedItem } from "./receive-items.ts";
import type { Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { tornAfter } from "../torn-batches.ts";
import { replicationTables } from "../tables.ts";

const { "region-announcement": table } = replicationTables;

type Call = Pick<OperationCall, "deps" | "caller">;

/** Stores the offered names. An empty list means no backlog, so it also clears torn batches. */
export async function noteAnnounced(
  call: Call,
  region: string,
  names: readonly string[],
): Promise<void> {
  const known = readRecord(call.deps.group.view, table, region);
  const isMended = names.length === 0 && (known?.torn.length ?? 0) > 0;
  // Usually both lists are empty.
  if (names.join(" ") === (known?.names ?? []).join(" ") && !isMended) return;
  await changeRecords(call, (records) => {
    const torn = names.length === 0 ? [] : (records.get(table, region)?.torn ?? []);
    records.put(table, region, { names, torn, heardAt: call.deps.clock.now() });
  });
}

/**
 * Returns the write that drops the delivered secrets from the announcement and updates its torn
 * batches. The caller commits it in the same Raft entry as those secrets.
 */
export function stillAnnounced(
  { deps }: Call,
  region: string,
  received: readonly ReceivedItem[],
  batches: readonly Fields<"BatchPart">[],
): readonly RecordWrite[] {
  const { view } = deps.group;
  const known = readRecord(view, table, region);
  if (known === undefined) return [];
  const isDone = ({ answer }: ReceivedItem): boolean =>
    answer.outcome === outcomes.ITEM_OUTCOME_DONE;
  const arrived = new Set(received.filter(isDone).map(({ name }) => name));
  const names = known.names.filter((name) => !arrived.has(name));
  if (names.length === known.names.length && batches.length === 0) return [];
  const items = received.map((item) => ({
    name: item.name,
    isStored: isDone(item) || item.answer.outcome === outcomes.ITEM_OUTCOME_PARTIAL,
  }));
  const torn = tornAfter(known.torn, batches, items);
  return [{ table: table.name, id: region, content: table.encode({ ...known, names, torn }) }];
}
