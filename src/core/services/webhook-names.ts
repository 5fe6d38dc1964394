// The names of the region's webhooks. They are regional, so a failover target needs its own.
import type { StateView } from "../machine/state-view.ts";
import { readRecord } from "../storage/codecs/record-table.ts";
import { recordTables } from "../storage/codecs/record-tables.ts";

/** The ID of the only record of table `webhook-names`. */
export const namesId = "all";

export function webhookNames(view: Pick<StateView, "record">): readonly string[] {
  return readRecord(view, recordTables.webhookNames, namesId)?.names ?? [];
}
