// Which writes of a local secret become orphans when another region replaces or removes it.
import type { ReceiveContext } from "./receive-items.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { IncomingDocument } from "./take-document.ts";
import type { RecordWrite } from "../../../core/machine/change-records.ts";
import { isSameHomeEpoch, isReplica } from "../../../core/secrets/placement.ts";
import { entriesAfterFork } from "../shared-history.ts";
import { historyOf } from "../../../core/machine/history-records.ts";
import { isByNode, type History } from "../../../core/secrets/history-entry.ts";
import { type Successor, orphansOf } from "../orphans.ts";
import { isOfForgottenTime } from "../forgotten-times.ts";

export function replacedBy(
  context: ReceiveContext,
  local: SecretRecord | undefined,
  { placement, secret }: IncomingDocument,
  history: History | undefined,
): readonly RecordWrite[] {
  if (local === undefined) return [];
  // A newer secret of the same family means that the local one was deleted and its name reused.
  const isDeleted =
    local.placement?.family === placement.family && secret.createdAt > local.createdAt;
  const versions = isDeleted ? undefined : secret.versions;
  // A primary whose disk was put back to an older copy issues marks again, without a restore.
  const isRolledBack =
    history !== undefined &&
    local.placement !== undefined &&
    isSameHomeEpoch(local.placement, placement) &&
    entriesAfterFork(historyOf(context.view, local), history)?.some((each) => !isByNode(each)) ===
      true;
  return orphansLeftBehind(context, local, { placement, versions, isForgotten: isRolledBack });
}

export function orphansLeftBehind(
  { view, now, from, region, maxVersions, forgotten, restoredAt }: ReceiveContext,
  local: SecretRecord,
  successor: Omit<Successor, "maxVersions">,
): readonly RecordWrite[] {
  const { home, grantedBy } = local.placement ?? {};
  // A restored primary cannot have deleted a secret that it has never had.
  const isUnknown =
    home === from &&
    grantedBy === from &&
    isOfForgottenTime({ changedAt: local.createdAt }, forgotten);
  const versions = successor.versions ?? (isUnknown ? new Map() : undefined);
  // A deletion does not orphan the writes that the primary lost in a restore.
  const isForgotten =
    versions !== undefined &&
    home === from &&
    (successor.isForgotten || isOfForgottenTime(local, forgotten));
  // A document that is sent back lacks the changes made here since the restore, whatever its mark.
  const isOverwritten =
    successor.placement.home === region &&
    !isReplica(local) &&
    local.changedAt >= (restoredAt ?? Infinity);
  return orphansOf(view, local, {
    successor: { ...successor, versions, maxVersions, isForgotten: isForgotten || isOverwritten },
    now,
  });
}
