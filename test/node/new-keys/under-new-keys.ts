// Restores a region in process through the real conversion of its rows.
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { systemEntropy as entropy } from "../../../src/base/entropy.ts";
import { clusterId } from "../../../src/base/ids.ts";
import { createKeyring, openKeyring } from "../../../src/core/crypto/open-keyring.ts";
import type { RowChange } from "../../../src/core/machine/state-view.ts";
import { rowsUnderNewKeys } from "../../../src/node/new-keys/convert-rows.ts";
import { ReEncryption } from "../../../src/node/new-keys/re-encryption.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import { keyBytes, keyText, rowKindOf } from "../../../src/core/storage/codecs/keys.ts";
import {
  decodeCounters,
  decodeRecord,
  decodeSecret,
  decodeValue,
} from "../../../src/core/storage/codecs/row-codec.ts";
import type { SnapshotRow } from "../../../src/core/storage/snapshots/snapshot-rows.ts";
import {
  encodeRow,
  rowKeyOf,
  type RowOfState,
} from "../../../src/core/storage/state/stored-row.ts";
import type { FleetInProcess } from "../../features/replication/fleet-in-process.ts";
import type { KeptState } from "../../support/kept-state.ts";
import { unsealKeyOf } from "../../core/services/service-node.ts";
import { tablesOf } from "../../../src/core/feature/feature.ts";
import { features } from "../../../src/node/features.ts";
import { RegionInProcess } from "../../features/replication/region-in-process.ts";

export function storedRows({ rows }: KeptState): SnapshotRow[] {
  return rows
    .filter((change): change is RowOfState => change.row !== "index")
    .map((change) => ({
      key: keyBytes(rowKeyOf(change)),
      payload: encodeRow(change).payload ?? assert.fail(),
    }))
    .sort((one, other) => Buffer.compare(one.key, other.key));
}

export async function underNewKeys(
  fleet: FleetInProcess,
  region: RegionInProcess,
  kept = region.keep(),
): Promise<RegionInProcess> {
  const from = requireKeyring(region.parts.keys);
  const { name, life } = region;
  const home = {
    clusterId: clusterId(`cluster-${life + 1}-of-${name}`),
    region: name,
    unsealKey: unsealKeyOf(name.length),
    entropy,
  };
  const at = region.parts.clock.now();
  const keyring = createKeyring({ ...home, keyId: from.defaultKeyId, now: at });
  const keys = new ReEncryption(from, openKeyring({ ...home, record: keyring }));
  const read = () => Readable.from(storedRows(kept));
  const rows: RowChange[] = kept.rows.filter(({ row }) =>
    ["index", "order", "policy"].includes(row),
  );
  for await (const row of rowsUnderNewKeys(read(), read(), {
    tables: tablesOf(features),
    keys,
    keyring,
    at,
  })) {
    rows.push(...decoded(row));
  }
  fleet.clock.advance(1_000);
  return fleet.restore(region, { ...kept, rows: [...rows, { row: "keyring", record: keyring }] });
}

function decoded({ key, payload }: SnapshotRow): RowChange[] {
  const row = rowKindOf(key);
  const [name = "", id = ""] = keyText(key).slice(1).split("\0");
  if (row === "secret") return [{ row, name, record: decodeSecret(payload) }];
  if (row === "value") return [{ row, name, versionId: id, value: decodeValue(payload) }];
  if (row === "record") return [{ row, place: { table: name, id }, record: decodeRecord(payload) }];
  return row === "counters" ? [{ row, counters: decodeCounters(payload) }] : [];
}
