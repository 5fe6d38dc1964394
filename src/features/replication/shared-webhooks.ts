// Webhooks replicate with the identities. Each region encrypts their URLs and signing keys with its
// own keys, keeps its own cursors, and sends only its own events.
//
// The source shares all of its webhooks. A follower may also have webhooks that it was never sent,
// and keeps them unless they are twins. A twin has the URL of a shared webhook, and either its name
// or its events. The shared webhook replaces the twin, because both would send each event. It takes
// over the twin's cursor and ID, so no event is lost, and a repeated one keeps its event ID.
import { Plaintext } from "../../base/plaintext.ts";
import { changeRecords, type PlannedRecords } from "../../core/services/change-records.ts";
import { decryptCredentials } from "../../core/services/cluster/webhook-credentials.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import { supportsInEveryRegion } from "../../core/services/regions/linked-levels.ts";
import {
  hasSameEvents,
  putWebhook,
  readWebhooks,
  removeWebhook,
} from "../../core/services/webhook-records.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Webhook } from "../../generated/record-types.ts";
import type { LinkedTable, RecordTarget } from "./linked-tables.ts";

const { webhook: table, webhookProgress, webhookConditions } = recordTables;

export const linkedWebhooks: LinkedTable = {
  name: table.name,
  pack: (content, keyring) => {
    const webhook = table.decode(content);
    if (webhook.sharedId === undefined) return undefined;
    using credentials = keyring.openField("webhook", webhook.id, webhook.credentials);
    return table.encode({ ...webhook, id: webhook.sharedId, credentials: credentials.reveal() });
  },
  take: takeWebhook,
  isRemovable: (_target, content) => table.decode(content).sharedId !== undefined,
  remove: removeWebhook,
};

/**
 * The source calls this before it lists its records. Sharing a webhook rewrites its record, so it
 * also reaches a follower whose cursor had passed that record.
 *
 * A region below the feature level stores no webhooks, and its followers would delete theirs after
 * a failover to it. So while such a region is linked, the source keeps its webhooks as its own.
 */
export async function shareWebhooks(call: ProposingCall): Promise<void> {
  const { view } = call.deps.group;
  const isSupported = await supportsInEveryRegion(view, "sharedWebhooks");
  const listOutdated = (records: RecordReader): readonly Webhook[] =>
    readWebhooks(records).filter(
      ({ sharedId, isLocal }) => isLocal !== true && (sharedId !== undefined) !== isSupported,
    );
  if (listOutdated(recordsIn(view)).length === 0) return;
  await changeRecords(call, (records) => {
    for (const each of listOutdated(records)) {
      records.put(table, each.name, { ...each, sharedId: isSupported ? each.id : undefined });
    }
  });
}

function takeWebhook({ records, keyring }: RecordTarget, name: string, packed: Uint8Array): void {
  const decoded = table.decode(packed);
  using credentials = Plaintext.take(decoded.credentials);
  const encryptAs = (id: string): Webhook => ({
    ...decoded,
    id,
    credentials: keyring.sealField("webhook", id, credentials),
  });
  const received = encryptAs(decoded.id);
  const { url } = decryptCredentials(keyring, received);
  const hasSameUrl = (other: Webhook): boolean => decryptCredentials(keyring, other).url === url;
  const namesake = records.get(table, name);
  if (namesake === undefined) {
    const twin = readWebhooks(records).find(
      (each) => each.sharedId === undefined && hasSameEvents(each, received) && hasSameUrl(each),
    );
    if (twin !== undefined) moveProgress(records, twin.name, name);
    putWebhook(records, twin === undefined ? received : encryptAs(twin.id));
  } else if (hasSameUrl(namesake)) {
    putWebhook(records, encryptAs(namesake.id));
  } else if (namesake.sharedId !== undefined) {
    // The source has deleted the webhook, and used its name for another.
    removeWebhook(records, name);
    putWebhook(records, received);
  } else if (namesake.isLocal !== true) {
    // Someone has given this region a receiver of its own, whose URL is stored nowhere else.
    records.put(table, name, { ...namesake, isLocal: true });
  }
}

/** Removes the webhook `from`, and leaves its cursor and announced conditions to `to`. */
function moveProgress(records: PlannedRecords, from: string, to: string): void {
  const progress = records.get(webhookProgress, from);
  const conditions = records.get(webhookConditions, from);
  removeWebhook(records, from);
  if (progress !== undefined) records.put(webhookProgress, to, progress);
  if (conditions !== undefined) records.put(webhookConditions, to, conditions);
}
