// A replica region must apply an atomic batch completely or not at all. Secrets that are connected
// by unreplicated atomic batches form a group, which is read from one state and sent together.
import { receiptTable } from "../../../core/machine/change-secrets.ts";
import { purgingBatch } from "../../../core/machine/history.ts";
import { historyReader } from "../../../core/machine/history-records.ts";
import { queuedAt } from "../../../core/machine/journal.ts";
import type { StateView } from "../../../core/machine/state-view.ts";
import type { HistoryEntry } from "../../../core/secrets/history-entry.ts";
import {
  isOwed,
  isReplica,
  isSameHomeEpoch,
  type RegionCopy,
} from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { responseIn } from "../../../core/services/secrets/batch-change.ts";
import { isMatched, rulesFor } from "../../../core/services/authorization/replication-rules.ts";
import { isEmptied } from "../../../core/secrets/commands/delete-secret.ts";
import type { PendingBatch } from "../torn-batches.ts";

export interface BatchGroup {
  /** The members that are pending replication to the region. */
  readonly secrets: readonly SecretRecord[];
  readonly batches: readonly PendingBatch[];
  /** Whether a member of a recent batch still waits for a replication rule to add its replica. */
  readonly isIncomplete: boolean;
}

/** A group is read without yielding, so these limits bound how long the event loop is blocked. */
const maxSecrets = 1_000;
const maxVersions = 10_000;
const maxNamesRead = 20_000;
/** How long a group is held back so that a replication rule can add a missing replica. */
const ruleWaitMs = 5_000;
/** If marks cannot be compared, changes this long before `behindSince` also count as unsent. */
const recentMs = 60_000;

/** Collects the group of `first`, which is pending for `region`. `now` is wall-clock time. */
export function groupOf(
  view: StateView,
  first: SecretRecord,
  region: string,
  now: number,
): BatchGroup {
  const secrets = new Map([[first.name, first]]);
  const batches = new Map<number, PendingBatch>();
  const size = { versions: 0, namesRead: 0 };
  let isIncomplete = false;
  const admit = (secret: SecretRecord, at: number): void => {
    const state = replicaState(view, secret, region);
    isIncomplete ||= state === "awaits_rule" && Math.abs(now - at) < ruleWaitMs;
    const isFull = secrets.size >= maxSecrets || size.versions > maxVersions;
    if (state !== "pending" || isFull || secrets.has(secret.name)) return;
    secrets.set(secret.name, secret);
    size.versions += secret.versions.size;
  };
  // The loop also visits the secrets that it adds.
  for (const secret of secrets.values()) {
    for (const { batch, at } of unsentEntries(view, secret, region)) {
      if (batch === undefined || batches.has(batch)) continue;
      const receipt =
        size.namesRead > maxNamesRead ? undefined : queuedAt(view, receiptTable, batch);
      if (receipt === undefined) {
        batches.set(-1, { token: "", at, names: [] });
        continue;
      }
      const { results = [] } = responseIn(receipt.content);
      size.namesRead += results.length;
      const members = results
        .flatMap(({ name = "" }) => secrets.get(name) ?? view.secret(name, "once") ?? [])
        .filter((member) => replicaState(view, member, region) !== "settled");
      for (const member of members) admit(member, at);
      const [token = ""] = receipt.id.split(" ");
      batches.set(batch, { token, at, names: members.map(({ name }) => name) });
    }
  }
  return { secrets: [...secrets.values()], batches: [...batches.values()], isIncomplete };
}

/** Returns the batch without the secrets that the region has acknowledged in the meantime. */
export function stillPending(view: StateView, batch: PendingBatch, region: string): PendingBatch {
  const names = batch.names.filter((name) => {
    const secret = view.secret(name, "once");
    return secret !== undefined && replicaState(view, secret, region) !== "settled";
  });
  return { ...batch, names };
}

function copyIn({ placement }: SecretRecord, region: string): RegionCopy | undefined {
  return placement?.copies.find((copy) => copy.region === region);
}

/** `settled` means that the replica is up to date, or that this region need not send one. */
function replicaState(view: StateView, secret: SecretRecord, region: string) {
  const copy = copyIn(secret, region);
  if (isReplica(secret)) return "settled";
  if (copy === undefined || secret.placement === undefined) {
    const isWanted = !isEmptied(secret) && isMatched(rulesFor(view, region), secret);
    return isWanted ? "awaits_rule" : "settled";
  }
  if (isOwed(copy, secret.placement)) return "pending";
  return copy.failure === undefined ? "settled" : "failed";
}

/** Returns the history entries that the replica may not have received. */
function unsentEntries(
  view: StateView,
  secret: SecretRecord,
  region: string,
): readonly Pick<HistoryEntry, "at" | "batch">[] {
  // A secret is handed over only once its replica is up to date.
  if (isReplica(secret)) return [];
  if (isEmptied(secret)) return [{ at: secret.changedAt, batch: purgingBatch(view, secret) }];
  const { answered, failure, behindSince = 0 } = copyIn(secret, region) ?? {};
  const { placement } = secret;
  const isComparable =
    answered && placement && failure === undefined && isSameHomeEpoch(answered, placement);
  const isSent = ({ generation = 0, at, latest = at }: HistoryEntry): boolean =>
    isComparable ? generation <= answered.generation : latest < behindSince - recentMs;
  return historyReader(view, secret)(isSent).entries;
}
