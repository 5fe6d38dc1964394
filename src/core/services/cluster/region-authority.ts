// The region's own certificate authority (CA). Its private key is in the replicated state,
// encrypted like an access key, so every unsealed node can sign and a backup contains it.
import { textOf, utf8 } from "../../../base/bytes.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import type { Authority } from "../../crypto/certificate-authority.ts";
import type { RegionAuthority, StandbyAuthority } from "../../../generated/record-types.ts";
import type { StateView } from "../../machine/state-view.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { changeRecords } from "../change-records.ts";
import type { OperationCall } from "../operation-call.ts";
import { requireKeyring, type KeyringHolder } from "../deps.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

const recordId = "region";

export const authorityPlace = { table: recordTables.authority.name, id: recordId };

/** Undefined in a region whose certificates the operator issues. */
export function readAuthority(view: Pick<StateView, "record">): RegionAuthority | undefined {
  return readRecord(view, recordTables.authority, recordId);
}

/** The trusted CAs, as PEM. The one that signs is first. */
export function bundleOf({ certificate, rotation }: RegionAuthority): string {
  return certificate + (rotation?.standby?.certificate ?? "");
}

export function generationOf(record: RegionAuthority | undefined): number {
  return record?.rotation?.generation ?? 0;
}

/** Throws `node_locked`. */
export async function generateAuthority(
  keys: KeyringHolder,
  name: string,
): Promise<StandbyAuthority> {
  const { createAuthority } = await import("../../crypto/certificate-authority.ts");
  const { cert: certificate, key } = await createAuthority(name);
  using plaintext = Plaintext.take(utf8(key));
  return { certificate, sealedKey: requireKeyring(keys).sealAuthorityKey(certificate, plaintext) };
}

/** Does nothing if the region has a CA. Needs the leader. */
export async function createRegionAuthority(
  call: Pick<OperationCall, "deps" | "caller">,
): Promise<void> {
  const { keys, identity, trail } = call.deps;
  const { certificate, sealedKey } = await generateAuthority(keys, `Holdfast ${identity.region}`);
  const isNew = await changeRecords(call, (records) => {
    if (records.get(recordTables.authority, recordId) !== undefined) return false;
    const { account } = identity;
    records.put(recordTables.authority, recordId, { certificate, sealedKey, account });
    return true;
  });
  if (isNew) trail.record("CreateCertificateAuthority");
}

/** Decrypts the CA's private key, for signing. Throws `node_locked`. */
export async function openRegionAuthority(
  keys: KeyringHolder,
  { certificate, sealedKey }: RegionAuthority,
): Promise<Authority> {
  const { openAuthority } = await import("../../crypto/certificate-authority.ts");
  using key = requireKeyring(keys).openAuthorityKey(certificate, sealedKey);
  return await openAuthority({ cert: certificate, key: textOf(key.reveal()) ?? "" });
}
