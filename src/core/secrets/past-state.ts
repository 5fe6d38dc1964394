// A secret's state at an earlier time: the present one, with every later entry of its history
// undone. If a change cannot be dated before or after that time, the state is reported as unknown.
import { isByNode, labelsBefore, type History, type HistoryEntry } from "./history-entry.ts";
import { currentLabel, pendingLabel, type SecretRecord } from "./secret.ts";

export interface PastState {
  readonly existed: boolean;
  readonly isEstimate: boolean;
  readonly labels?: ReadonlyMap<string, string>;
  readonly unknownReason?: string;
}

interface Times {
  /** The time in question. */
  readonly at: number;
  readonly now: number;
}

/** Clocks that differ by no more than this agree. */
const toleratedSkewMs = 10_000;

const wrongClock = "a clock was wrong when it was changed";
const mergedChanges = "a region before 0.3.0 replicated it without its history";

export function stateAt(secret: SecretRecord, history: History, times: Times): PastState {
  const state = likelyState(secret, history, times.at);
  const unknownReason =
    doubtAbout(history.entries, times) ?? doubtAboutDates(secret, history, times);
  return unknownReason === undefined ? state : { ...state, isEstimate: true, unknownReason };
}

/** Below feature level 14, a replica dated a document by its arrival, and did not mark a merge. */
export function markMerged({ versions }: SecretRecord, entry: HistoryEntry): HistoryEntry {
  if (!isByNode(entry) || entry.generation !== undefined || isCreation(entry)) return entry;
  const earliest = versions.get(entry.versions?.[0] ?? "")?.createdAt ?? Infinity;
  return earliest < entry.at ? { ...entry, earliest } : entry;
}

export function isCreation({ changes }: HistoryEntry): boolean {
  return changes.includes("created");
}

function isDeletion({ changes }: HistoryEntry): boolean {
  return changes.includes("deleted") || changes.includes("undeleted");
}

function likelyState(secret: SecretRecord, { since, entries }: History, at: number): PastState {
  // The secret's own dates are in the state's time, which may be ahead of the history's.
  if (Math.min(secret.createdAt, entries[0]?.at ?? Infinity) > at) {
    return { existed: false, isEstimate: false };
  }
  // An imported secret is older than its history.
  const arrival = entries.find(isCreation);
  const isEstimate = at < Math.max(since, arrival?.at ?? 0);
  const later = entries
    .slice(entries.findLastIndex((entry) => entry.at <= at) + 1)
    .filter((entry) => entry !== arrival);
  const labels = labelsBefore(secret.labels, later);
  return {
    existed: !wasDeleted(secret, { entries, later }, at),
    isEstimate,
    labels: isEstimate ? estimated(secret, labels, at) : labels,
  };
}

/** The first deletion or cancellation after `at` reveals the state. */
function wasDeleted(
  { deletion }: SecretRecord,
  { entries, later }: Readonly<Record<"entries" | "later", readonly HistoryEntry[]>>,
  at: number,
): boolean {
  const next = later.find(isDeletion);
  if (next !== undefined) return next.changes.includes("undeleted");
  return deletion !== undefined && (entries.some(isDeletion) || deletion.requestedAt <= at);
}

/** Only AWSCURRENT: the earliest known holder if it is old enough, else the newest that is. */
function estimated(
  { versions }: SecretRecord,
  labels: ReadonlyMap<string, string>,
  at: number,
): ReadonlyMap<string, string> {
  const old = [...versions].filter(([, { createdAt }]) => createdAt <= at).map(([id]) => id);
  const current =
    old.find((id) => id === labels.get(currentLabel)) ??
    old.findLast((id) => id !== labels.get(pendingLabel));
  return new Map(current === undefined ? [] : [[currentLabel, current]]);
}

/** Why some change of the labels or of the secret's existence may lie on either side of `at`. */
function doubtAbout(entries: readonly HistoryEntry[], times: Times): string | undefined {
  for (const [position, entry] of entries.entries()) {
    if (entry.earliest !== undefined && isWithin(times.at, [entry.earliest, entry.at])) {
      return mergedChanges;
    }
    const matters = entry.labels !== undefined || isCreation(entry) || isDeletion(entry);
    if (matters && isWithin(times.at, periodOf(entry, { entries, position }, times.now))) {
      return wrongClock;
    }
  }
  return undefined;
}

function isWithin(at: number, [from, until]: readonly [number, number]): boolean {
  return from <= at && at < until;
}

/** When the change may have happened. A time that is still in the future was certainly wrong. */
function periodOf(
  { at, latest = at }: HistoryEntry,
  { entries, position }: { readonly entries: readonly HistoryEntry[]; readonly position: number },
  now: number,
): readonly [number, number] {
  const isFuture = (time: number): boolean => time > now + toleratedSkewMs;
  const next = Math.min(...entries.slice(position + 1).map((entry) => entry.at));
  if (!isFuture(at) && at <= next + toleratedSkewMs) return [at, isFuture(latest) ? at : latest];
  const sound = entries.slice(0, position).findLast((entry) => entry.at <= Math.min(next, now));
  return [sound?.at ?? 0, isFuture(at) ? next : at];
}

/** Before the history begins there are only the secret's own dates, which may be ahead too. */
function doubtAboutDates(
  { createdAt, versions }: SecretRecord,
  { since, entries }: History,
  { at, now }: Times,
): string | undefined {
  if (at >= since) return undefined;
  const dates = [createdAt, ...[...versions.values()].map((version) => version.createdAt)];
  const isAhead = dates.some((date) => date > now + toleratedSkewMs);
  return isAhead || entries[0]?.latest !== undefined ? wrongClock : undefined;
}
