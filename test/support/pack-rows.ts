// Packs rows into one snapshot chunk, whatever their size.
import { ChunkPacker, type SnapshotRow } from "../../src/core/storage/snapshots/snapshot-rows.ts";

export function packRows(rows: readonly SnapshotRow[]): Uint8Array {
  const packer = new ChunkPacker(Infinity);
  for (const { key, payload } of rows) packer.add(key, payload);
  return packer.finish();
}
