// The keys by which other regions know this one: drawn once by a leader, and kept in the state,
// sealed like a value of the region.
import { storedSecretArn } from "../../base/arn.ts";
import { Plaintext } from "../../base/plaintext.ts";
import type { Keyring, ValueHome } from "../../crypto/keyring.ts";
import { LinkKeys } from "../../crypto/curve-keys.ts";
import { keyBytes, SecretKey } from "../../crypto/secret-key.ts";
import type { RegionIdentity } from "../../generated/record-types.ts";
import { changeRecords } from "../../services/change-records.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import type { OperationCall } from "../../services/operation-call.ts";

const table = recordTables["region-identity"];
const recordId = "own";

/** No secret has such an ARN, so that no value of a secret opens as a seed. */
function seedHome(seedId: string): ValueHome {
  const arn = storedSecretArn("arn:aws:holdfast:::region-identity");
  return { arn, versionId: seedId, kind: "binary" };
}

/** Opened once: they are those of the state for as long as it has this keyring. */
const openedKeys = new WeakMap<Keyring, { readonly seedId: string; readonly keys: LinkKeys }>();

/** Draws the keys unless there are some. Only a leader can. */
export async function ownLinkKeys(
  call: Pick<OperationCall, "deps" | "caller">,
  keyring: Keyring,
): Promise<LinkKeys> {
  const { entropy, group } = call.deps;
  const known = readRecord(group.view, table, recordId);
  if (known !== undefined) return opened(keyring, known);
  const seedId = entropy.uuid();
  using seed = Plaintext.take(entropy.bytes(keyBytes));
  const { sealedValue, sealedDataKey } = keyring.sealValue(seedHome(seedId), seed);
  const drawn = { seedId, sealedSeed: sealedValue, sealedDataKey };
  const identity = await changeRecords(call, (records) => {
    const first = records.get(table, recordId);
    if (first === undefined) records.put(table, recordId, drawn);
    return first ?? drawn;
  });
  return opened(keyring, identity);
}

function opened(keyring: Keyring, { seedId, sealedSeed, sealedDataKey }: RegionIdentity): LinkKeys {
  const known = openedKeys.get(keyring);
  if (known?.seedId === seedId) return known.keys;
  const sealed = { sealedValue: sealedSeed, sealedDataKey };
  using plaintext = keyring.openValue(seedHome(seedId), sealed);
  using seed = SecretKey.take(Uint8Array.from(plaintext.reveal()));
  const keys = new LinkKeys(seed);
  openedKeys.set(keyring, { seedId, keys });
  return keys;
}
