// Keys travel from a follower back to the source of its identities, with the follower's cursor.
//
// Suppose that a primary region is cut off, creates a key, and encrypts a file with it. Meanwhile
// its standby takes over. When the old primary returns as a follower, the standby's identities
// replace its own, but the file still needs that key. So the follower returns the key, its aliases
// and its material, and the source passes them on to all regions.
import { decryptRegionBatch, encryptRegionBatch } from "../../core/crypto/region-batch.ts";
import type { LinkKeys } from "../../core/crypto/curve-keys.ts";
import type { Keyring } from "../../core/crypto/keyring.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { requireKeyring, type ServiceDeps } from "../../core/services/deps.ts";
import {
  decodeAs,
  encodeAs,
  internal,
  type Fields,
} from "../../core/storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../core/storage/codecs/message-fields.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import { packMaterial, takeFromFollower } from "../encryption/api.ts";
import { publicKeysOf } from "./known-regions.ts";
import { linkedKeys, type RecordTarget } from "./linked-tables.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { Plaintext } from "../../base/plaintext.ts";

const { applicationKey, applicationKeyUnsent, key: keyTable, keyAlias } = recordTables;
const max = { keys: 100, bytes: 262_144 };

/**
 * Batches are numbered from 1, so these records cannot pass for one. A replay would add nothing.
 */
const position = { sequence: 0, previous: new Uint8Array() };

export interface Follower {
  readonly services: ServiceDeps;
  readonly clusterId: string;
  readonly keys: LinkKeys;
}

interface Source {
  readonly call: Pick<OperationCall, "deps" | "caller">;
  readonly clusterId: string;
  readonly keys: LinkKeys;
}

/** Encrypts the unsent keys for the source alone. Throws `audit_unavailable`. */
export async function sealUnsentKeys(
  { services, clusterId, keys }: Follower,
  source: KnownRegion,
): Promise<Fields<"RegionParcel"> | undefined> {
  const { group, identity, entropy, trail } = services;
  const records = await packUnsent(group.view, requireKeyring(services.keys));
  if (records.length === 0) return undefined;
  const content = encodeAs(internal.IdentityBatch, { records });
  const place = { ...position, from: { clusterId, region: identity.region }, to: source };
  const ends = { own: keys, receiver: publicKeysOf(source) };
  const sealed = encryptRegionBatch(place, ends, content, entropy);
  for (const bytes of [content, ...records.map((each) => each.content)]) bytes?.fill(0);
  await trail.recordFirst("SendIdentities", [{ region: source.region }]);
  return sealed;
}

async function packUnsent(view: QueryView, keyring: Keyring): Promise<Fields<"LinkedRecord">[]> {
  const range = { table: applicationKeyUnsent.name, prefix: "", after: undefined, limit: max.keys };
  const tables = [linkedKeys, { name: applicationKey.name, pack: packMaterial }];
  const records: Fields<"LinkedRecord">[] = [];
  let bytes = 0;
  for (const { id } of await view.records(range)) {
    if (bytes > max.bytes) break;
    for (const { name: table, pack } of tables) {
      const stored = view.record({ table, id });
      const content = stored && pack(stored.content, keyring, id);
      if (content !== undefined) records.push({ table, id, content });
      bytes += content?.length ?? 0;
    }
  }
  return records;
}

/** Throws `OpenError` and `MalformedBytesError`. */
export async function mergeReturnedKeys(
  { call, clusterId, keys }: Source,
  follower: KnownRegion,
  { keys: parcel }: Fields<"FollowerReport">,
): Promise<void> {
  if (!parcel) return;
  const { group, identity, clock, trail, extensions } = call.deps;
  const place = { ...position, from: follower, to: { clusterId, region: identity.region } };
  const sealed = {
    freshKey: bytesOr(parcel.freshKey),
    box: bytesOr(parcel.box),
    signature: bytesOr(parcel.signature),
  };
  const ends = { own: keys, sender: publicKeysOf(follower) };
  await changeRecords(call, (records) => {
    // Taking a record wipes its material, so each attempt decrypts the parcel again.
    using content = Plaintext.take(decryptRegionBatch(place, ends, sealed));
    const batch = decodeAs(internal.IdentityBatch, content.reveal(), "the keys of a follower");
    const keyring = requireKeyring(call.deps.keys);
    const target = { view: group.view, records, keyring, now: clock.now() };
    for (const { table, id, content: packed } of batch.records) {
      if (table === keyTable.name) takeKey(target, textOr(id), bytesOr(packed));
      if (table === applicationKey.name) takeFromFollower(target, textOr(id), bytesOr(packed));
    }
  });
  trail.record("ReceiveIdentities", { region: follower.region });
  extensions.applicationKeys?.checkSoon();
}

/** The source's own policy and aliases always win, so it takes only a key that it lacks. */
function takeKey(target: RecordTarget, id: string, packed: Uint8Array): void {
  const { records } = target;
  if (records.get(keyTable, id) !== undefined) return;
  const key = keyTable.decode(packed);
  const aliases = key.aliases.filter((alias) => records.get(keyAlias, alias) === undefined);
  linkedKeys.take(target, id, keyTable.encode({ ...key, aliases }));
  for (const alias of aliases) records.put(keyAlias, alias, { keyId: id });
}
