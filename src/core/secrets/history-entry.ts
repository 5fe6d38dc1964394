// The types of a secret's change history. machine/history.ts records and stores it.

/** The empty string stands for no version. */
export type LabelChange = readonly [label: string, from: string, to: string];

export interface HistoryEntry {
  /** By the clock of the region that applied the change. */
  readonly at: number;
  /** The author, which `parseAuthor` reads; empty if unknown. */
  readonly by: string;
  /** The change kinds that changes.proto lists for `HistoryEntry.changes`. */
  readonly changes: readonly string[];
  readonly versions?: readonly string[] | undefined;
  readonly labels?: readonly LabelChange[] | undefined;
  readonly tagKeys?: readonly string[] | undefined;
  /** The resulting document's generation, which distinguishes equal changes in one millisecond. */
  readonly generation?: number | undefined;
  /** The position of its atomic batch's receipt in this region. Not replicated. */
  readonly batch?: number | undefined;
  /** The entry merges the changes from this time until `at`. */
  readonly earliest?: number | undefined;
  /** The state's time, if it was ahead of the clock. One of the two was wrong. */
  readonly latest?: number | undefined;
}

export interface History {
  /** No change after this time is missing from `entries`. */
  readonly since: number;
  /** Oldest first. */
  readonly entries: readonly HistoryEntry[];
}

/** The record that remains of a permanently deleted secret. */
export interface PurgedSecret {
  readonly name: string;
  readonly arn: string;
  readonly createdAt: number;
  readonly deletedAt: number;
  readonly by: string;
  /** `Placement.family`. A replica that became standalone keeps the ARN suffix, but not this. */
  readonly family?: string | undefined;
  /** The regions that held it. From feature level 15. */
  readonly regions?: readonly string[] | undefined;
  /** As in `HistoryEntry`. */
  readonly batch?: number | undefined;
}

/** The part of a history that a replica lacks. */
export interface HistoryUpdate extends History {
  /** The digest of the entry that `entries` follow. Empty: they replace the history. */
  readonly after: string;
  /** Earlier secrets of the name. */
  readonly purged: readonly PurgedRecord[];
}

/** The ID is the same in every region: the secret's name, a time and a number. */
export type PurgedRecord = Omit<PurgedSecret, "name"> & { readonly id: string };

export function purgedName(id: string): string | undefined {
  return /^(\S+) \d{1,16} \d{1,16}$/.exec(id)?.[1];
}

/** Whether a node made the change: a rotation, or a document that came without its history. */
export function isByNode({ by }: Pick<HistoryEntry, "by">): boolean {
  return /^[^ /]*:node\//.test(by);
}

/** `labels` with the changes of `later` undone. */
export function labelsBefore(
  labels: ReadonlyMap<string, string>,
  later: readonly HistoryEntry[],
): ReadonlyMap<string, string> {
  const before = new Map(labels);
  for (const [label, from] of later.toReversed().flatMap((entry) => entry.labels ?? [])) {
    if (from === "") before.delete(label);
    else before.set(label, from);
  }
  return before;
}
