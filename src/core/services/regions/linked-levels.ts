// Whether a new field may enter a record that linked regions receive.
import { since } from "../../../contract/feature-levels.ts";
import { supports } from "../../machine/feature-level.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { allOf } from "../all-records.ts";

/** A region counts at the level that it last reported, also while it is down. */
export async function supportsInEveryRegion(
  view: QueryView,
  feature: keyof typeof since,
): Promise<boolean> {
  // The record of a forgotten region stays, without its cluster's ID.
  const linked = (await allOf(view, recordTables.region)).filter(([{ clusterId }]) => clusterId);
  return (
    supports(view, feature) &&
    linked.every(([{ featureLevel = 0 }]) => featureLevel >= since[feature])
  );
}
