// The receiver of a run's webhooks. All regions share one webhook, and their senders run only
// when the run says so.
import assert from "node:assert/strict";
import { secretsUnder } from "../../../../src/cli/changes/read-secrets.ts";
import { changeRecords } from "../../../../src/core/services/change-records.ts";
import { readRecord } from "../../../../src/core/storage/codecs/record-table.ts";
import { allWebhooks } from "../../../../src/features/webhooks/registry.ts";
import { pageAfter, Sender } from "../../../../src/features/webhooks/sender.ts";
import type { WebhookReceiver } from "../../../support/webhook-receiver.ts";
import { clientOf } from "./clients.ts";
import type { Facts } from "./observe.ts";
import { labelsOf } from "../../../../src/contract/version-labels.ts";
import { rotatedName } from "./rotation-steps.ts";
import { leasedName } from "./lease-steps.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";
import { RegionInProcess } from "../region-in-process.ts";

export const webhookName = "hook";

interface Event {
  readonly id: string;
  readonly time: string;
  readonly detail: Readonly<Record<string, string | undefined>>;
}

/** Runs the region's senders until they have no backlog, and stores their cursors. */
export async function deliverEvents(region: RegionInProcess): Promise<void> {
  const { view } = region.group;
  const { call, wire } = await region.pushParts();
  const ignore = (): void => undefined;
  for (const webhook of allWebhooks(view)) {
    const progress = readRecord(view, recordTables.webhookProgress, webhook.name);
    assert.ok(progress !== undefined);
    const { page } = await pageAfter(view, progress.cursor);
    const last = page.events.at(-1);
    if (last === undefined) continue;
    const isBehind = (): boolean => {
      const { cursor, dropped, gaps, reportedLosses } = sender.progress;
      return cursor < last.index || reportedLosses < dropped + gaps;
    };
    const deps = {
      services: region.parts,
      wire,
      log: { notice: ignore, warn: ignore, error: ignore },
      idleMs: 0,
      retry: { firstMs: 0, mostMs: 0 },
      count: (outcome: string) => {
        assert.notEqual(outcome, "failed", "a delivery fails");
      },
      mayGoOn: isBehind,
    };
    const sender = new Sender(deps, webhook, progress);
    await sender.run();
    await changeRecords(call, (records) => {
      records.put(recordTables.webhookProgress, webhook.name, sender.progress);
    });
  }
}

/** Without duplicates, which a receiver recognizes by their ID. */
function eventsOf({ deliveries }: WebhookReceiver): readonly Event[] {
  const events = deliveries.map(({ body }) => JSON.parse(body) as Event);
  return events.filter((event, at) => events.findIndex(({ id }) => id === event.id) === at);
}

/** Whether the receiver was told, at or after that time, that it has missed events. */
export function isGapAnnounced(receiver: WebhookReceiver, since: number): boolean {
  return eventsOf(receiver).some(
    ({ detail, time }) => detail["type"] === "webhook.dropped" && Date.parse(time) >= since,
  );
}

/** The events of each step, and whether a secret's last event gives its state in `region`. */
export async function observeEvents(
  receiver: WebhookReceiver,
  region: RegionInProcess,
  facts: Facts,
): Promise<void> {
  const latest = new Map<string, Event["detail"]>();
  for (const { detail, time } of eventsOf(receiver)) {
    const { name, type, labelUpdated = "AWSCURRENT", restated } = detail;
    if (name === undefined) continue;
    if (labelUpdated === "AWSCURRENT") latest.set(name, detail);
    // Each region begins the periods of a leased secret on its own.
    if (restated !== undefined || [leasedName, rotatedName].includes(name)) continue;
    const key = `events of ${name} at ${time.slice(11, 16)}`;
    const value = [facts.get(key)?.value, type, detail["labelUpdated"]].join(" ").trim();
    const minute = Date.parse(time.replace(/\d\dZ$/, "00Z"));
    facts.set(key, {
      value,
      about: [`events ${minute}`, ...(value === "secret.purged" ? [`purges ${minute}`] : [])],
    });
  }
  for (const { name, secretVersionsToStages } of await secretsUnder(clientOf(region), "app/")) {
    if (name === rotatedName) continue;
    const current = labelsOf(secretVersionsToStages).get("AWSCURRENT");
    facts.set(`the last event of ${name} names AWSCURRENT`, {
      value: String(latest.get(name)?.["versionId"] === current),
      about: [`secret ${name}`, `last event of secret ${name}`],
    });
  }
}
