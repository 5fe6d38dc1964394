// Changes secrets' replication state together with records, so that received documents and their
// cursor commit in one batch.
import { accept, refuse } from "../../contract/errors/errors.ts";
import { isEmptied } from "../secrets/commands/delete-secret.ts";
import { placeSecret, type PlacedSecret } from "../secrets/commands/place-secret.ts";
import { moveEventOf } from "../secrets/secret-event.ts";
import type { SecretRecord } from "../secrets/secret.ts";
import type { AppliedAndCounted } from "./applied.ts";
import { changedRows, countersAfter } from "./changed-rows.ts";
import { changeRecords, type ChangeRecords } from "./change-records.ts";
import { isSealedInTime } from "./data-keys.ts";
import { supports } from "./feature-level.ts";
import type { Counters, RowChange, StateView } from "./state-view.ts";
import type { PurgedRecord } from "../secrets/history-entry.ts";

export interface PlaceSecrets extends Pick<ChangeRecords, "expected" | "writes"> {
  readonly kind: "place_secrets";
  /** At most one item for each secret name. */
  readonly secrets: readonly PlacedSecret[];
  /** Records of deletions under other names than those of `secrets`. From feature level 15. */
  readonly purged?: readonly PurgedRecord[];
}

export interface PlaceSecretsReply {
  /** Secrets that were skipped, because they or their key changed after the command was planned. */
  readonly changed: readonly string[];
}

/** Rejects with `records_changed` if an expectation fails; no secret is changed in that case. */
export function placeSecrets(
  view: StateView,
  command: PlaceSecrets,
  counters: Counters,
): AppliedAndCounted {
  const { expected, writes, secrets } = command;
  const records = changeRecords(view, { kind: "change_records", expected, writes }, counters);
  if (!records.outcome.ok) return { ...records, outcome: refuse("records_changed", {}) };

  const changes = [...records.changes];
  const changed: string[] = [];
  let counted = writes.length === 0 ? counters : records.counters;
  for (const placed of secrets) {
    const { name } = placed;
    const before = view.secret(name);
    const change = areSealedInTime(view, placed) ? placeSecret(before, placed, counted) : undefined;
    if (change === undefined) {
      changed.push(name);
      continue;
    }
    const rows = changedRows({ name, before }, change, counters.lastAt);
    changes.push(...(repeatsDeletion(view, placed) ? rows.map(asOfReplica) : rows));
    changes.push(...moveRows(view, before, placed));
    counted = countersAfter(counted, before, change.secret);
  }
  return { changes, counters: counted, outcome: accept(undefined, { changed }) };
}

/** Webhooks announced the deletion when it was first made, and the name may be in use again. */
function repeatsDeletion(view: StateView, { change }: PlacedSecret): boolean {
  const isTombstone = change.kind === "document" && isEmptied(change.secret);
  return isTombstone && supports(view, "followUps");
}

function asOfReplica(change: RowChange): RowChange {
  return change.row === "event"
    ? { ...change, event: { ...change.event, isOfReplica: true } }
    : change;
}

function moveRows(
  view: StateView,
  before: SecretRecord | undefined,
  { change }: PlacedSecret,
): readonly RowChange[] {
  const placement = change.kind === "document" ? change.secret.placement : undefined;
  const event =
    before && moveEventOf(before, change.kind === "placed" ? change.placement : placement);
  if (event === undefined || !supports(view, "sharedHistory")) return [];
  return [{ row: "event", event }];
}

function areSealedInTime(view: StateView, { name, change }: PlacedSecret): boolean {
  if (change.kind !== "document") return true;
  const { secret, values } = change;
  const keyRefs = new Set(values.map(({ versionId }) => secret.versions.get(versionId)?.keyRef));
  return [...keyRefs].every(
    (keyRef) => keyRef === undefined || isSealedInTime(view, { name, version: { keyRef } }),
  );
}
