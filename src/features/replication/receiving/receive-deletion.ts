// A primary region reports a permanent deletion to a region that still has a replica.
import { arnSuffix } from "../../../base/arn.ts";
import type { EpochMs } from "../../../base/ids.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import { homeRegionOf } from "../../../core/secrets/placement.ts";
import type { Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../../core/storage/codecs/message-fields.ts";
import { allAsOrphans, isFromBackup, touchedAt } from "../deleted-secrets.ts";
import { outcomes } from "../region-wire.ts";
import type { ReceivedItem } from "./receive-items.ts";

/** Removes a replica from before the deletion, such as one that a restore brought back. */
export function receiveDeletion(
  { view, from, now }: { readonly view: QueryView; readonly from: string; readonly now: EpochMs },
  { name: named, suffix, family, deletedAtMs }: Fields<"ParcelItem">,
): ReceivedItem {
  const name = textOr(named);
  const local = view.secret(name);
  const isMeant = local && arnSuffix(local.arn) === suffix && local.placement?.family === family;
  const isOlder =
    local && (isFromBackup(view, local) || touchedAt(view, local) < (deletedAtMs ?? 0));
  if (!isMeant || homeRegionOf(local) !== from || !isOlder) {
    return { name, answer: { outcome: outcomes.ITEM_OUTCOME_FAILED }, orphans: [] };
  }
  const found = { arn: local.arn, placement: local.placement };
  return {
    name,
    answer: { outcome: outcomes.ITEM_OUTCOME_DONE },
    placed: { name, found, change: { kind: "removed" } },
    orphans: allAsOrphans(view, local, now),
  };
}
