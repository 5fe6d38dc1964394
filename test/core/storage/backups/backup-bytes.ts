// Backups in memory, as the tests of backups make and read them.
import { clusterId, epochMs, logIndex, nodeId, term } from "../../../../src/base/ids.ts";
import { concat } from "../../../../src/base/bytes.ts";
import { votersOnly } from "../../../../src/core/raft/configuration.ts";
import {
  keyBytes,
  countersRowKey,
  secretRowKey,
  valueRowKey,
} from "../../../../src/core/storage/codecs/keys.ts";
import type { ByteSource } from "../../../../src/core/storage/backups/backup-format.ts";
import {
  BackupWriter,
  type RowSource,
} from "../../../../src/core/storage/backups/backup-writer.ts";
import {
  type SnapshotRow,
  StateTally,
} from "../../../../src/core/storage/snapshots/snapshot-rows.ts";
import { packRows } from "../../../support/pack-rows.ts";

export const backupIdentity = {
  clusterId: clusterId("c0ffee"),
  region: "us-east-1",
  nodeId: nodeId("n1"),
};

/** Four rows, in two chunks; what is in them makes no sense, and need not. */
export const fewRows: readonly SnapshotRow[] = [
  { key: keyBytes(countersRowKey), payload: Uint8Array.of(1, 2, 3) },
  { key: keyBytes(secretRowKey("app/db")), payload: Uint8Array.of(4, 5, 6, 7) },
  { key: keyBytes(valueRowKey("app/db", "v1")), payload: Uint8Array.of(8, 9) },
  { key: keyBytes(valueRowKey("app/db", "v2")), payload: Uint8Array.of(10) },
];

export function sourceOf(rows: readonly SnapshotRow[], inChunk = 2): RowSource {
  const tally = new StateTally();
  for (const row of rows) tally.add(row);
  const { digest, rowCount } = tally;
  return {
    meta: {
      snapshotId: "one",
      position: { index: logIndex(41), term: term(3) },
      chain: Uint8Array.from({ length: 16 }, (_, at) => at),
      configuration: votersOnly([nodeId("n1"), nodeId("n2"), nodeId("n3")]),
      digest,
      rowCount,
    },
    async *chunks() {
      for (let at = 0; at < rows.length; at += inChunk) {
        yield packRows(rows.slice(at, at + inChunk));
      }
    },
  };
}

export async function bytesOfBackup(source: RowSource): Promise<Uint8Array> {
  const createdAt = epochMs(1_700_000_000_000);
  const pieces = [];
  const writer = new BackupWriter(source, { identity: backupIdentity, createdAt });
  for await (const piece of writer.pieces()) pieces.push(piece);
  return concat(pieces);
}

export function bytesAsFile(bytes: Uint8Array): ByteSource {
  let at = 0;
  return {
    read: (count) => {
      const part = bytes.subarray(at, at + count);
      at += part.length;
      return Promise.resolve(part);
    },
  };
}
