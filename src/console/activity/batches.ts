// A folder's recent changes. They come from its secrets' histories, which need no audit permission.
import { useQueries, type UseQueryResult } from "@tanstack/react-query";
import { isLeased } from "../../contract/skip-leased.ts";
import type { History } from "../../features/undo/shared/values.ts";
import type { HistoryEntry } from "../../generated/public-contract.ts";
import type { RequestOf } from "../api.ts";
import { read, usePaged } from "../ui/calls.ts";
import { useChecks } from "../ui/can.ts";
import { plural } from "../ui/time.tsx";

export interface Batch {
  readonly date: number;
  readonly changeId: string;
  readonly changes: readonly { readonly history: History; readonly entry: HistoryEntry }[];
}

export interface Activity {
  /** Newest first. */
  readonly batches: readonly Batch[];
  /** The secrets that are scheduled for deletion. */
  readonly deleted: ReadonlySet<string | undefined>;
  /** What is left out. */
  readonly gaps: readonly string[];
  readonly isLoading: boolean;
  readonly error: unknown;
}

const maxSecrets = 50;
const maxBatches = 50;

/** Including the secrets that are scheduled for deletion. */
export function listingOf(folder: string): RequestOf<"ListSecrets"> {
  const filters = folder === "" ? [] : [{ key: "name", values: [folder] }];
  return { filters, includePlannedDeletion: true };
}

function batchesIn(histories: readonly UseQueryResult<History>[], since: number): Batch[] {
  const changes = histories
    .flatMap(({ data: history }) => history?.entries.map((entry) => ({ history, entry })) ?? [])
    .filter(({ entry }) => (entry.date ?? 0) >= since);
  const batches = new Map<string, Batch>();
  for (const change of changes) {
    const { date = 0, changeId = "" } = change.entry;
    const earlier = batches.get(changeId)?.changes ?? [];
    batches.set(changeId, { date, changeId, changes: [...earlier, change] });
  }
  return [...batches.values()].sort((one, other) => other.date - one.date);
}

export function useActivity(folder: string): Activity {
  const listed = usePaged(
    "ListSecrets",
    {
      ...listingOf(folder),
      includeDefinitions: true,
      sortBy: "last-changed-date",
      sortOrder: "desc",
      maxResults: maxSecrets,
    },
    // A filter takes a leading `!` for a negation.
    ({ secretList }) => secretList.filter(({ name = "" }) => name.startsWith(folder)),
  );
  const allowed = useChecks(listed.items.map(({ name }) => ["GetSecretHistory", name]));
  const secrets = listed.items.filter((secret, at) => allowed[at] && !isLeased(secret));
  const histories = useQueries({
    queries: secrets.map(({ arn: secretId = "", lastChangedDate, deletedDate }) => ({
      // Watch refreshes the listing, and with it only the histories of the secrets that changed.
      queryKey: ["activity", secretId, lastChangedDate, deletedDate],
      queryFn: () => read("GetSecretHistory", { secretId }),
      staleTime: Infinity,
    })),
  });
  // Before this time, a secret that is not listed may have changed too.
  const since = listed.hasNext ? (listed.items.at(-1)?.lastChangedDate ?? 0) : 0;
  const batches = batchesIn(histories, since);
  const denied = allowed.filter((each) => each === false).length;
  const gaps = Object.entries({
    [`Only the ${maxSecrets} secrets that changed last are shown.`]: listed.hasNext,
    [`Only the last ${maxBatches} changes are shown.`]: batches.length > maxBatches,
    [`You may not see the history of ${plural(denied, "secret")}.`]: denied > 0,
    "Leased secrets are not shown.": listed.items.some(isLeased),
    "Some histories are incomplete.": histories.some(
      ({ data: history }) => (history?.completeSince ?? 0) > since,
    ),
  }).flatMap(([gap, applies]) => (applies ? [gap] : []));
  return {
    batches: batches.slice(0, maxBatches),
    deleted: new Set(secrets.filter(({ deletedDate }) => deletedDate).map(({ name }) => name)),
    gaps,
    isLoading:
      listed.isLoading ||
      allowed.includes(undefined) ||
      histories.some(({ isLoading }) => isLoading),
    error: listed.error ?? histories.find(({ isError }) => isError)?.error,
  };
}
