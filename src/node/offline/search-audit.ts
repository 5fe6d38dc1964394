// Finds records in audit trails: by who asked, for which secret, for what, and when.
import type { AuditEvent } from "../../audit/audit-event.ts";
import { recordLines } from "../../audit/chain.ts";
import type { SearchAuditOrder } from "../../contract/local/offline-order.ts";
import { closestWord } from "../../base/closest-word.ts";
import { printErr } from "../../base/terminal.ts";
import type { Report } from "./report.ts";
import { findTrails } from "./trail-files.ts";

export type FoundEvent = Readonly<Record<string, unknown>> & AuditEvent;

/** The newest that match, of all nodes together, in the order of their time. */
export async function searchAudit(order: SearchAuditOrder): Promise<Report> {
  const isWanted = conditionOf(order);
  const files = findTrails(order.paths).flatMap((trail) => trail.files);
  let found: readonly FoundEvent[] = [];
  let count = 0;
  const actions = new Set<string>();
  for (const file of files) {
    const events = [...eventsIn(await file.read())];
    for (const { eventName } of events) actions.add(eventName);
    const matching = events.filter(isWanted);
    count += matching.length;
    found = newest([...found, ...matching], order.limit);
  }
  if (order.action !== undefined) warnIfAbsent(order.action, actions);
  const left = count - found.length;
  return {
    facts: [
      ["found", "Found", count],
      ...(left === 0 ? [] : [["older", "Older ones not shown", left] as const]),
    ],
    lists: { records: found },
    ...(found.length === 0 ? {} : { text: found.map(lineOf).join("\n") }),
  };
}

/** Policies write an action with its service, and in any letter case. */
function plainAction(action: string): string {
  return action.slice(action.indexOf(":") + 1).toLowerCase();
}

function warnIfAbsent(action: string, present: ReadonlySet<string>): void {
  const wanted = plainAction(action);
  const closest = closestWord(wanted, present);
  if (closest === undefined || closest.toLowerCase() === wanted) return;
  printErr(`Warning: no record has the action ${action}. Did you mean ${closest}?\n`);
}

/** What is no record is for `audit verify` to tell. */
export function* eventsIn(file: Uint8Array): Generator<FoundEvent> {
  for (const { text } of recordLines(file)) {
    try {
      yield JSON.parse(text) as FoundEvent;
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
    }
  }
}

export function newest(events: readonly FoundEvent[], limit: number): readonly FoundEvent[] {
  const inOrder = [...events].sort((one, other) => compare(one.eventTime, other.eventTime));
  return inOrder.slice(Math.max(0, inOrder.length - limit));
}

function compare(one: string, other: string): number {
  if (one === other) return 0;
  return one < other ? -1 : 1;
}

function conditionOf(order: SearchAuditOrder): (event: AuditEvent) => boolean {
  const { principal = "", secret, action, since = "", until = "~" } = order;
  return (event) => {
    const { eventTime, eventName, userIdentity } = event;
    const { arn = "", accessKeyId = "" } = userIdentity;
    return (
      eventTime >= since &&
      eventTime < until &&
      (action === undefined || eventName.toLowerCase() === plainAction(action)) &&
      (arn.includes(principal) || accessKeyId.includes(principal)) &&
      (secret === undefined || secretsOf(event).some((name) => name.includes(secret)))
    );
  };
}

function secretsOf(event: AuditEvent): readonly string[] {
  const { requestParameters, additionalEventData, resources = [] } = event;
  const { secretId, name, secretIdList } = requestParameters ?? {};
  const asked = [secretId, name, secretIdList, additionalEventData?.["SecretId"]].flat();
  return [...asked.filter((id) => typeof id === "string"), ...resources.map(({ ARN }) => ARN)];
}

/** A record for people. */
export function lineOf(event: AuditEvent): string {
  const { eventTime, eventName, sourceIPAddress, errorCode = "" } = event;
  const { arn, type } = event.userIdentity;
  const who = arn ?? type;
  const { decisionId = "" } = event.additionalEventData ?? {};
  const why = `${errorCode} ${String(decisionId)}`.trimEnd();
  return [eventTime, eventName, who, secretsOf(event)[0] ?? "-", sourceIPAddress, why]
    .map(printable)
    .join("  ")
    .trimEnd();
}

/** What callers wrote goes to a terminal. */
function printable(text: string): string {
  return text.replace(/[^\x20-\x7e]/g, "?");
}
