// Operations on a secret's versions, which avoid a full scan where the map has a fast path.
import type { VersionId, VersionRecord, Versions } from "./secret.ts";

/** Replaces the version with this ID, or appends it as the newest. */
export function withVersion(versions: Versions, id: VersionId, version: VersionRecord): Versions {
  return versions.with?.(id, version) ?? new Map(versions).set(id, version);
}

/** Returns the same object if `ids` is empty. */
export function withoutVersions(versions: Versions, ids: readonly VersionId[]): Versions {
  if (ids.length === 0) return versions;
  const rest = new Map(versions);
  for (const id of ids) rest.delete(id);
  return rest;
}

/** The IDs that `former` does not have, oldest first. */
export function addedVersions(
  former: Versions | undefined,
  versions: Versions,
): readonly VersionId[] {
  if (former === versions) return [];
  const appended = former && versions.appendedTo?.(former);
  return appended ?? [...versions.keys()].filter((id) => former?.has(id) !== true);
}

/** The distinct key versions that wrap the versions' data keys. Usually there is one. */
export function keyRefsOf(versions: Versions): readonly string[] {
  if (versions.keyRefs !== undefined) return versions.keyRefs();
  const keyRefs: string[] = [];
  for (const { keyRef } of versions.values()) if (!keyRefs.includes(keyRef)) keyRefs.push(keyRef);
  return keyRefs;
}
