// The regions that were lost permanently. Every region with these identities stands in for them.
import type { RetiredRegion } from "../../../generated/record-types.ts";
import type { RecordReader } from "../../storage/codecs/record-table.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

/** The ID of the only record in the table `region-retired`. */
export const retiredRegionsId = "all";

/** Oldest first. */
export function retiredRegions(records: RecordReader): readonly RetiredRegion[] {
  return records.get(recordTables.retiredRegions, retiredRegionsId)?.regions ?? [];
}

/** Those whose stand-in no operator has disabled, oldest first. */
export function servedRetiredRegions(records: RecordReader): readonly RetiredRegion[] {
  return retiredRegions(records).filter(({ isDisabled }) => !isDisabled);
}
