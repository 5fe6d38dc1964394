// A change to one key: found, allowed, planned on what it is, and written with all that belongs to
// it.
import { refuseCall, RefusedError, type Outcome } from "../../contract/errors/errors.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { Key } from "../../generated/record-types.ts";
import { parseKeyId } from "../../keys/key-name.ts";
import { newestVersion, mayDo, type KeyAction } from "../../keys/key-states.ts";
import { defaultKeyAlias } from "../../keys/keyring-record.ts";
import { keyRefFor } from "../../crypto/keyring.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { changeRecords, type PlannedRecords } from "../change-records.ts";
import { requireAllowed, type OperationCall } from "../operation-call.ts";
import type { KeyOperationName } from "../../contract/operations.ts";
import { stateTime } from "../state-time.ts";
import { requireDecidesHere } from "../identity-home.ts";
import { findKey, keyResource, keySearch, type KeySearch } from "./find-key.ts";

export interface KeyPlan {
  readonly key: Key;
  readonly records: PlannedRecords;
  /** In the time of the state. */
  readonly now: EpochMs;
}

/**
 * Throws `access_denied`, `kms_key_not_found`, `kms_key_elsewhere`, and what `change` throws. What
 * `change` gives back is the key from now on.
 */
export function changeKey(
  call: Pick<OperationCall, "parts" | "caller">,
  { action, keyId }: { readonly action: KeyOperationName; readonly keyId: string },
  change: (plan: KeyPlan) => Key,
): Promise<Key> {
  return changeRecords(call, (records) => {
    const key = allowedKey(call, { ...keySearch(call.parts), records }, { action, keyId });
    if (toldToOthers.has(action)) requireUnlinked(call, records, key);
    const changed = change({ key, records, now: stateTime(call.parts) });
    if (changed !== key) putKey(records, changed, stateTime(call.parts));
    return changed;
  });
}

/** What regions that have their keys alike tell each other; a key's state is each region's own. */
const toldToOthers: ReadonlySet<KeyOperationName> = new Set([
  ...(["UpdateKeyDescription", "PutKeyPolicy", "TagKey", "UntagKey"] as const),
  ...(["CreateAlias", "UpdateAlias"] as const),
]);

/** Throws `identities_elsewhere` for what another region says of a key. */
export function requireUnlinked(
  { parts }: Pick<OperationCall, "parts">,
  records: PlannedRecords,
  { linked }: Key,
): void {
  if (linked === true) requireDecidesHere(records, parts.identity.region);
}

/** Throws `access_denied` before anything that tells whether the key is there. */
export function allowedKey(
  call: Pick<OperationCall, "parts" | "caller">,
  search: KeySearch,
  { action, keyId }: { readonly action: KeyOperationName; readonly keyId: string },
): Key {
  const key = findKey(search, keyId);
  requireAllowed(call, action, keyResource(search.identity, keyId, key));
  if (key === undefined) throw noSuchKey(search, keyId);
  return key;
}

export function noSuchKey({ identity }: Pick<KeySearch, "identity">, keyId: string): RefusedError {
  const reference = parseKeyId(identity, keyId);
  return reference.kind === "elsewhere" && reference.region !== undefined
    ? refuseCall("kms_key_elsewhere", { region: reference.region })
    : refuseCall("kms_key_not_found", { keyId });
}

/**
 * Writes the key, and closes the version that seals unless the key is enabled: a value that was
 * sealed before that is applied is not written after it.
 */
export function putKey(records: PlannedRecords, key: Key, now: EpochMs): void {
  records.put(recordTables.key, key.id, key);
  const newest = newestVersion(key);
  if (newest === undefined) return;
  const keyRef = keyRefFor(key.id, newest.version);
  if (!mayDo(key, "use")) {
    records.put(recordTables.closedKeyVersion, keyRef, { closedAt: now });
  } else if (records.get(recordTables.closedKeyVersion, keyRef) !== undefined) {
    records.remove(recordTables.closedKeyVersion, keyRef);
  }
}

/** Throws `kms_key_of_region`: the default key is not the callers'. */
export function requireOwn(key: Key): void {
  if (key.aliases.includes(defaultKeyAlias)) throw refuseCall("kms_key_of_region", {});
}

/** Throws `kms_key_of_region` and `kms_key_state`. */
export function requireChangeable(key: Key, action: KeyAction): void {
  requireOwn(key);
  if (!mayDo(key, action)) throw refuseCall("kms_key_state", { keyId: key.id, state: key.state });
}

export function accepted<State>(outcome: Outcome<State, unknown>): State {
  if (!outcome.ok) throw new RefusedError(outcome.refusal);
  return outcome.state;
}
