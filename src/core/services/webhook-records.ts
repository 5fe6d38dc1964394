// Stores and removes webhooks. The list of their names and their cursors belong to one region, so
// each region updates those when a webhook is created there or arrives by replication.
import type { Webhook, WebhookProgress } from "../../generated/record-types.ts";
import type { StateView } from "../machine/state-view.ts";
import { recordsIn, type RecordReader } from "../storage/codecs/record-table.ts";
import { recordTables } from "../storage/codecs/record-tables.ts";
import type { PlannedRecords } from "./change-records.ts";

const {
  webhook: table,
  webhookNames: namesTable,
  webhookProgress,
  webhookConditions,
} = recordTables;

/** The table `webhook-names` has only the record with this ID. */
const namesId = "all";

export const noProgress: WebhookProgress = {
  cursor: 0,
  delivered: 0,
  consecutiveFailures: 0,
  dropped: 0,
  gaps: 0,
  reportedLosses: 0,
};

export function readWebhookNames(records: RecordReader): readonly string[] {
  return records.get(namesTable, namesId)?.names ?? [];
}

export function webhookNames(view: Pick<StateView, "record">): readonly string[] {
  return readWebhookNames(recordsIn(view));
}

export function readWebhooks(records: RecordReader): readonly Webhook[] {
  return readWebhookNames(records).flatMap((name) => records.get(table, name) ?? []);
}

/** A new webhook sends nothing until `beginDelivery` has given it a cursor. */
export function putWebhook(records: PlannedRecords, webhook: Webhook): void {
  const names = new Set([...readWebhookNames(records), webhook.name]);
  records.put(namesTable, namesId, { names: [...names].sort() });
  records.put(table, webhook.name, webhook);
}

/** Each webhook that has no cursor yet will get the events after the log index `cursor`. */
export function beginDelivery(records: PlannedRecords, cursor: number): void {
  for (const name of readWebhookNames(records)) {
    if (!records.isWritten(table, name) || records.get(webhookProgress, name)) continue;
    records.put(webhookProgress, name, { ...noProgress, cursor });
  }
}

export function removeWebhook(records: PlannedRecords, name: string): void {
  const names = readWebhookNames(records).filter((each) => each !== name);
  records.put(namesTable, namesId, { names });
  for (const each of [table, webhookProgress, webhookConditions]) records.remove(each, name);
}

/** Whether two webhooks select the same events, and send them in the same format. */
export function hasSameEvents(one: Webhook, other: Webhook): boolean {
  const describe = ({ format, eventTypes, secretPrefixes, inherited = false }: Webhook): string =>
    JSON.stringify([format, eventTypes.toSorted(), secretPrefixes.toSorted(), inherited]);
  return describe(one) === describe(other);
}
