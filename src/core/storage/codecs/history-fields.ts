// Encodes the history that accompanies a replicated secret, between regions and in a command.
import type { HistoryEntry, HistoryUpdate, PurgedRecord } from "../../secrets/history-entry.ts";
import { counterOf, type Fields } from "./internal-codec.ts";
import { textOr } from "./message-fields.ts";
import { unlessEmpty } from "../../../base/unless-empty.ts";

export function historyTo({
  after,
  since,
  entries,
  purged,
}: HistoryUpdate): Fields<"HistoryUpdate"> {
  return {
    after,
    sinceMs: since,
    entries: entries.map((entry) => ({
      atMs: entry.at,
      by: entry.by,
      changes: [...entry.changes],
      versions: [...(entry.versions ?? [])],
      labels: entry.labels?.map(([label, from, to]) => ({ label, from, to })),
      tagKeys: [...(entry.tagKeys ?? [])],
      generation: entry.generation,
      earliestMs: entry.earliest,
      latestMs: entry.latest,
    })),
    purged: purged.map(purgedTo),
  };
}

export function purgedTo(record: PurgedRecord): Fields<"PurgedItem"> {
  const { id, arn, createdAt, deletedAt, by, family, regions = [] } = record;
  const times = { createdAtMs: createdAt, deletedAtMs: deletedAt };
  return { id, arn, ...times, by, family, regions: [...regions] };
}

/** Throws `MalformedBytesError`. */
export function purgedFrom(field: Fields<"PurgedItem">): PurgedRecord {
  const regions = unlessEmpty(field.regions);
  return {
    id: textOr(field.id),
    arn: textOr(field.arn),
    createdAt: numberOf(field.createdAtMs),
    deletedAt: numberOf(field.deletedAtMs),
    by: textOr(field.by),
    family: field.family ?? undefined,
    ...(regions && { regions }),
  };
}

/** Throws `MalformedBytesError`. */
export function historyFrom(field: Fields<"HistoryUpdate">): HistoryUpdate {
  return {
    after: textOr(field.after),
    since: numberOf(field.sinceMs),
    entries: (field.entries ?? []).map(entryFrom),
    purged: (field.purged ?? []).map(purgedFrom),
  };
}

function entryFrom(field: Fields<"HistoryItem">): HistoryEntry {
  return {
    at: numberOf(field.atMs),
    by: textOr(field.by),
    changes: field.changes ?? [],
    versions: unlessEmpty(field.versions),
    labels: unlessEmpty(field.labels)?.map(
      ({ label, from, to }) => [textOr(label), textOr(from), textOr(to)] as const,
    ),
    tagKeys: unlessEmpty(field.tagKeys),
    generation: numberOf(field.generation) || undefined,
    earliest: numberOf(field.earliestMs) || undefined,
    latest: numberOf(field.latestMs) || undefined,
  };
}

function numberOf(field: Fields<"HistoryItem">["atMs"]): number {
  return counterOf(field, "a number of a secret's history");
}
