// The identity source manages the key with which regions accept each other's sessions. Its record
// lists every region that was sent the key, and the key is replaced when one of them leaves.
import { hasSameBytes } from "../../../base/bytes.ts";
import { keyBytes, SecretKey } from "../../../core/crypto/secret-key.ts";
import type { KnownRegion, SessionKey, SessionKeyHolder } from "../../../generated/record-types.ts";
import {
  sessionKeyId,
  trustedSessionKey,
} from "../../../core/services/authorization/session-key.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { requireKeyring, type ServiceDeps } from "../../../core/services/deps.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { identityHome } from "../identity-source.ts";
import type { PushDeps } from "./push-documents.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";

const { sessionKey: table } = recordTables;

/** Ensures that a key exists and lists `to` as a holder. Call it before sending identities. */
export async function shareSessionKey(
  { call, clusterId, keys }: PushDeps,
  to: KnownRegion,
): Promise<void> {
  const { group, identity } = call.deps;
  const known = trustedSessionKey({ get: (each, id) => readRecord(group.view, each, id) });
  const recoveries = group.view.forgottenTimes().length;
  if (known?.recoveries === recoveries && names(known, to)) return;
  await changeRecords(call, (records) => {
    const key = trustedSessionKey(records) ?? newSessionKey(call.deps);
    const { region, signingKey } = to;
    const self = { region: identity.region, clusterId, signingKey: keys.publicKeys.signing };
    const holders = [...key.holders, self, { region, clusterId: to.clusterId, signingKey }];
    // If a region is listed twice, its last entry wins.
    const latest = new Map(holders.map((holder) => [holder.region, holder]));
    records.put(table, sessionKeyId, { ...key, holders: [...latest.values()], recoveries });
  });
}

/**
 * Called when `to` does not follow this region. If that same cluster was sent the key, it has left,
 * so the key is deleted. A cluster rebuilt under the same name never had the key, so the key stays
 * and its predecessor's sessions remain valid.
 */
export async function withdrawSessionKey({ call }: PushDeps, to: KnownRegion): Promise<void> {
  const { group, identity } = call.deps;
  const key = readRecord(group.view, table, sessionKeyId);
  if (key === undefined || !names(key, to)) return;
  if (identityHome(group.view)?.region !== identity.region) return;
  await changeRecords(call, (records) => {
    records.remove(table, sessionKeyId);
  });
}

function names(
  { holders }: SessionKey,
  { region, clusterId, signingKey }: SessionKeyHolder,
): boolean {
  const holder = holders.find((each) => each.region === region);
  return holder?.clusterId === clusterId && hasSameBytes(holder.signingKey, signingKey);
}

export function newSessionKey({ entropy, keys }: ServiceDeps): Omit<SessionKey, "recoveries"> {
  const id = entropy.uuid();
  using key = SecretKey.take(entropy.bytes(keyBytes));
  return { id, sealedKey: requireKeyring(keys).sealSessionKey(id, key), holders: [] };
}
