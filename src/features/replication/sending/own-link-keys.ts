// The keys that identify this region to others. A leader generates their seed once and stores it
// encrypted like a value.
import { storedSecretArn } from "../../../base/arn.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import type { Keyring, ValueHome } from "../../../core/crypto/keyring.ts";
import { LinkKeys } from "../../../core/crypto/curve-keys.ts";
import { keyBytes, SecretKey } from "../../../core/crypto/secret-key.ts";
import type { RegionIdentity } from "../../../generated/record-types.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { replicationTables } from "../tables.ts";

const table = replicationTables["region-identity"];
const recordId = "own";

/** No secret has this ARN, so no secret's value decrypts as a seed. */
function seedContext(seedId: string): ValueHome {
  const arn = storedSecretArn("arn:aws:holdfast:::region-identity");
  return { arn, versionId: seedId, kind: "binary" };
}

/** Caches the decrypted keys for each keyring. */
const decryptedKeys = new WeakMap<Keyring, { readonly seedId: string; readonly keys: LinkKeys }>();

/** Generates the keys on first use, which only a leader can do. */
export async function ownLinkKeys(
  call: Pick<OperationCall, "deps" | "caller">,
  keyring: Keyring,
): Promise<LinkKeys> {
  const { entropy, group } = call.deps;
  const known = readRecord(group.view, table, recordId);
  if (known !== undefined) return decrypted(keyring, known);
  const seedId = entropy.uuid();
  using seed = Plaintext.take(entropy.bytes(keyBytes));
  const { sealedValue, sealedDataKey } = keyring.sealValue(seedContext(seedId), seed);
  const generated = { seedId, sealedSeed: sealedValue, sealedDataKey };
  const identity = await changeRecords(call, (records) => {
    const first = records.get(table, recordId);
    if (first === undefined) records.put(table, recordId, generated);
    return first ?? generated;
  });
  return decrypted(keyring, identity);
}

function decrypted(
  keyring: Keyring,
  { seedId, sealedSeed, sealedDataKey }: RegionIdentity,
): LinkKeys {
  const known = decryptedKeys.get(keyring);
  if (known?.seedId === seedId) return known.keys;
  const sealed = { sealedValue: sealedSeed, sealedDataKey };
  using plaintext = keyring.openValue(seedContext(seedId), sealed);
  using seed = SecretKey.take(Uint8Array.from(plaintext.reveal()));
  const keys = new LinkKeys(seed);
  decryptedKeys.set(keyring, { seedId, keys });
  return keys;
}
