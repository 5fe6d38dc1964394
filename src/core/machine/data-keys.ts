// Checks at apply that a command's key versions may still encrypt, and replaces rewrapped data
// keys. A value is encrypted before its command is proposed, and meanwhile the key may be rotated,
// disabled or scheduled for deletion. Such a value is not written, since it could be lost with its
// key.
import { hasSameBytes } from "../../base/bytes.ts";
import { markOf, type RewrappedDataKey } from "../secrets/data-keys.ts";
import type { NewVersion, SecretRecord } from "../secrets/secret.ts";
import type { RowChange, StateView } from "./state-view.ts";

/** The table of key versions that may no longer encrypt, by key reference. */
export const closedKeyVersions = "closed-key-version";

interface SealedCommand {
  readonly name: string;
  readonly version?: Pick<NewVersion, "keyRef"> | undefined;
  readonly dataKeys?: readonly RewrappedDataKey[];
}

/** Whether the command's value and data keys may still be written. If not, it must be replanned. */
export function isSealedInTime(
  view: StateView,
  { name, version, dataKeys = [] }: SealedCommand,
): boolean {
  if (version !== undefined && isClosed(view, version.keyRef)) return false;
  return dataKeys.every((dataKey) => mayReplace(view, name, dataKey));
}

/** Whether a rewrapped data key belongs to the stored value, and its key version is not closed. */
export function mayReplace(
  view: StateView,
  name: string,
  { versionId, keyRef, replaces }: RewrappedDataKey,
): boolean {
  const value = view.sealedValue(name, versionId);
  const isItsValue = value !== undefined && hasSameBytes(markOf(value.sealedDataKey), replaces);
  return isItsValue && !isClosed(view, keyRef);
}

/** The value rows with new data keys. Skips versions that are gone or use another key version. */
export function dataKeyRows(
  view: StateView,
  secret: SecretRecord | undefined,
  dataKeys: readonly RewrappedDataKey[],
): readonly RowChange[] {
  return dataKeys.flatMap(({ versionId, keyRef, sealedDataKey }): readonly RowChange[] => {
    if (secret?.versions.get(versionId)?.keyRef !== keyRef) return [];
    const value = view.sealedValue(secret.name, versionId);
    if (value === undefined) return [];
    return [{ row: "value", name: secret.name, versionId, value: { ...value, sealedDataKey } }];
  });
}

function isClosed(view: StateView, keyRef: string): boolean {
  // If no record was ever written, no key version is closed, so skip the lookup.
  if (view.counters().recordRevision === undefined) return false;
  return view.record({ table: closedKeyVersions, id: keyRef }) !== undefined;
}
