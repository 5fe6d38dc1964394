// The tables that only this feature reads and writes.
import { recordTable } from "../../../core/storage/codecs/record-table.ts";

export const rotationTables = {
  rotationHistory: recordTable("rotation-history", "RotationHistory", "usage", "keep"),
};
