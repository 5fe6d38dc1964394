// People read Slack, so it gets the changes of one log entry as one message, with their author.
import type { EventType } from "../../contract/webhook-events.ts";
import { historyOf } from "../../core/machine/history-records.ts";
import { decodePurged, purgedTable } from "../../core/machine/history.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { isByNode } from "../../core/secrets/history-entry.ts";
import type { SecretEvent } from "../../core/secrets/secret-event.ts";
import { recordsOf } from "../../core/services/all-records.ts";
import type { WebhookEvent } from "../../core/services/conditions.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { authorOf } from "../../core/services/secrets/author.ts";
import type { ChangeEvent } from "./events.ts";

const headings: ReadonlyMap<EventType, string> = new Map([
  ["secret.created", "Created"],
  ["secret.changed", "Changed"],
  ["secret.restored", "Restored"],
  ["secret.metadata_changed", "New settings"],
  ["secret.deleted", "Scheduled for deletion"],
  ["secret.purged", "Permanently deleted"],
]);
export const batchedTypes: readonly EventType[] = [...headings.keys()];

/** For each heading, so that a long list does not push the deletions out of the message. */
const maxListLength = 300;

/** The events of each message, in order. */
export function inBatches(events: readonly ChangeEvent[]): readonly (readonly ChangeEvent[])[] {
  const batches = new Map<number | string, ChangeEvent[]>();
  for (const event of events) {
    const key = headings.has(event.type) ? event.index : event.key;
    batches.set(key, [...(batches.get(key) ?? []), event]);
  }
  return [...batches.values()];
}

export async function batchMessage(
  deps: ServiceDeps,
  first: ChangeEvent,
  events: readonly ChangeEvent[],
): Promise<WebhookEvent> {
  const names = [...new Set(events.map(({ secret }) => secret.name))];
  const parts = names.length > 1 ? overview(names, events) : events.map(({ summary }) => summary);
  let by: string | undefined;
  for (const { secret } of events) by ??= await authorAt(deps.group.view, secret);
  if (by && !isByNode({ by })) {
    const { principal = "", person, personName, proposedBy } = authorOf({ deps }, by);
    const author = personName ?? person ?? principal.replace(/^arn:aws:\w+::\d+:/, "");
    parts.push(proposedBy ? `Proposed by ${proposedBy}, approved by ${author}.` : `By ${author}.`);
  }
  return { ...first, summary: parts.join(" ") };
}

function overview(names: readonly string[], events: readonly ChangeEvent[]): string[] {
  const folder = names.reduce((common, name) => {
    let prefix = common.slice(0, common.lastIndexOf("/") + 1);
    while (!name.startsWith(prefix)) prefix = prefix.replace(/[^/]*\/$/, "");
    return prefix;
  });
  const lists = [...headings].flatMap(([type, heading]) => {
    const ofType = events.filter((each) => each.type === type);
    const all = [...new Set(ofType.map(({ secret }) => secret.name.slice(folder.length)))];
    let length = 0;
    const shown = all.filter((name) => (length += name.length + 2) <= maxListLength);
    if (shown.length < all.length) shown.push(`${all.length - shown.length} more`);
    return all.length === 0 ? [] : [`${heading}: ${shown.join(", ")}.`];
  });
  return [`${names.length} secrets changed${folder && ` in ${folder}`}.`, ...lists];
}

/** Undefined if the history has lost the change, or has two authors in that millisecond. */
async function authorAt(
  view: QueryView,
  { name, arn, at, kind }: SecretEvent,
): Promise<string | undefined> {
  if (kind === "removed") {
    for await (const record of recordsOf(view, purgedTable, `${name} ${at} `)) {
      const { deletedAt, by } = decodePurged(record);
      if (deletedAt === at) return by;
    }
  }
  const secret = view.secret(name, "once");
  const entries = secret?.arn === arn ? historyOf(view, secret).entries : [];
  const [entry, ...others] = entries.filter((each) => (each.latest ?? each.at) === at);
  return others.every(({ by }) => by === entry?.by) ? entry?.by : undefined;
}
