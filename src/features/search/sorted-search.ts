// A search with its sort order, and positions in that order.
import type { QueryView } from "../../core/machine/state-view.ts";
import type { SecretSearch } from "../../core/secrets/queries/list-secrets.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { WorkSlices } from "../../core/services/work-slices.ts";

export type SortKey = "created-date" | "last-accessed-date" | "last-changed-date" | "name";

export type Direction = "ascending" | "descending";

export interface SortedSearch extends SecretSearch {
  readonly sortBy: SortKey;
  readonly direction: Direction;
}

/** A cursor: a page's last secret. It is a key, not an offset, so deletions do not shift it. */
export interface SecretPosition {
  /** The value of the sort key. Creation order breaks ties. */
  readonly sortedBy: string | number;
  readonly order: number;
}

export interface PageRange {
  readonly after: SecretPosition | undefined;
  readonly limit: number;
}

export interface SecretPage {
  readonly secrets: readonly SecretRecord[];
  /** The position of each secret, so that a truncated page can resume after its last secret. */
  readonly places: readonly SecretPosition[];
  /** Absent on the last page. */
  readonly next: SecretPosition | undefined;
}

/** The state that a search reads, and the time slices in which it runs. */
export interface SearchedState {
  readonly view: QueryView;
  readonly slices: WorkSlices;
}

const sortValues: Readonly<Record<SortKey, (secret: SecretRecord) => string | number>> = {
  "created-date": ({ order }) => order,
  "last-changed-date": ({ changedAt }) => changedAt,
  name: ({ name }) => name,
  "last-accessed-date": ({ accessedDay }) => accessedDay ?? 0,
};

export function placeOf(secret: SecretRecord, { sortBy }: SortedSearch): SecretPosition {
  return { sortedBy: sortValues[sortBy](secret), order: secret.order };
}

/** Negative when `one` comes before `other` in the search's direction. */
export function comparePlaces(
  { direction }: SortedSearch,
  one: SecretPosition,
  other: SecretPosition,
): number {
  const sign = direction === "ascending" ? 1 : -1;
  if (one.sortedBy !== other.sortedBy) return one.sortedBy < other.sortedBy ? -sign : sign;
  return sign * (one.order - other.order);
}
