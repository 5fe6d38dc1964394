// What `server restore --new-keys` makes of a kept state, by the product's own conversion.
import assert from "node:assert/strict";
import { createKeyring, openKeyring } from "../../src/crypto/open-keyring.ts";
import type { RowChange } from "../../src/machine/state-view.ts";
import { rowsUnderNewKeys } from "../../src/node/new-keys/convert-rows.ts";
import { ReEncryption } from "../../src/node/new-keys/re-encryption.ts";
import {
  keyBytes,
  keyText,
  recordRowKey,
  rowKindOf,
  secretRowKey,
  valueRowKey,
} from "../../src/storage/codecs/keys.ts";
import * as codec from "../../src/storage/codecs/row-codec.ts";
import type { SnapshotRow } from "../../src/storage/snapshots/snapshot-rows.ts";
import { unsealKeyOf } from "../services/service-node.ts";
import type { KeptState } from "../support/kept-state.ts";
import type { RegionInProcess } from "./fleet-in-process.ts";

/** `region` must still have the keys of the backup. The unseal key stays the same. */
export async function underNewKeys(
  { name, parts, service }: RegionInProcess,
  kept: KeptState,
): Promise<KeptState> {
  const from = parts.keys.keyring() ?? assert.fail("it is sealed");
  const { keyId, createdAt: now } = parts.group.view.keyring()?.defaultKey ?? assert.fail();
  const home = { clusterId: service.clusterId, region: name, entropy: parts.entropy };
  using unsealKey = unsealKeyOf(name.length);
  const keyring = createKeyring({ ...home, unsealKey, source: undefined, keyId, now });
  const keys = new ReEncryption(from, openKeyring({ ...home, unsealKey, record: keyring }));
  const stored = (["record", "secret", "value"] as const).flatMap((kind) =>
    kept.rows.filter(({ row }) => row === kind).map(encoded),
  );
  const rows: RowChange[] = kept.rows.filter(({ row }) =>
    ["policy", "order", "index", "counters"].includes(row),
  );
  rows.push({ row: "keyring", record: { sealedIn: service.clusterId, ...keyring } });
  const options = { keys, keyring, at: parts.clock.now() };
  for await (const row of rowsUnderNewKeys(streamOf(stored), streamOf(stored), options)) {
    rows.push(decoded(row));
  }
  return { ...kept, rows };
}

async function* streamOf(rows: readonly SnapshotRow[]): AsyncGenerator<SnapshotRow> {
  yield* rows;
}

function encoded(change: RowChange): SnapshotRow {
  const row = (key: string, payload: Uint8Array) => ({ key: keyBytes(key), payload });
  if (change.row === "secret") {
    return row(secretRowKey(change.name), codec.encodeSecret(change.record ?? assert.fail()));
  }
  if (change.row === "record") {
    return row(recordRowKey(change.place), codec.encodeRecord(change.record ?? assert.fail()));
  }
  assert.ok(change.row === "value");
  return row(
    valueRowKey(change.name, change.versionId),
    codec.encodeValue(change.value ?? assert.fail()),
  );
}

function decoded({ key, payload }: SnapshotRow): RowChange {
  const [first = "", second = ""] = keyText(key).slice(1).split("\0");
  const kind = rowKindOf(key);
  if (kind === "secret") return { row: "secret", name: first, record: codec.decodeSecret(payload) };
  if (kind === "value") {
    return { row: "value", name: first, versionId: second, value: codec.decodeValue(payload) };
  }
  return {
    row: "record",
    place: { table: first, id: second },
    record: codec.decodeRecord(payload),
  };
}
