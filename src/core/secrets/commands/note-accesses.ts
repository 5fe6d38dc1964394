// Records the day on which secrets were last read (AWS: LastAccessedDate). Reads are batched into
// one command, so that a read needs no log entry of its own.
import { changeTo, isTarget } from "../change.ts";
import type {
  SecretChange,
  SecretRecord,
  SecretTarget,
  VersionId,
  VersionRecord,
} from "../secret.ts";
import { withVersion } from "../versions.ts";

export interface NoteAccesses {
  readonly kind: "note_accesses";
  /** In whole days since the Unix epoch. */
  readonly day: number;
  /** At most 500, the limit of a NoteAccesses request. */
  readonly reads: readonly SecretRead[];
}

/** Which versions of a secret were read. */
export interface SecretRead extends SecretTarget {
  readonly versionIds: readonly VersionId[];
  /** Of each version: a new one may take the ID of one that was pruned. From feature level 15. */
  readonly createdAt?: readonly number[];
}

export type NoteAccessesReply = Record<string, never>;

/**
 * Only ever advances `accessedDay`, and leaves `changedAt` alone. Undefined if the secret no longer
 * exists or the read is already recorded.
 */
export function noteAccess(
  secret: SecretRecord | undefined,
  read: SecretRead,
  day: number,
): SecretChange | undefined {
  if (!isTarget(secret, read)) return undefined;
  let { versions } = secret;
  for (const [at, versionId] of read.versionIds.entries()) {
    const version = versions.get(versionId);
    if (!isVersionRead(version, read.createdAt?.[at])) continue;
    const successor = readOn(version, day);
    if (successor !== version) versions = withVersion(versions, versionId, successor);
  }
  const noted = { ...readOn(secret, day), versions };
  const isKnown = noted.accessedDay === secret.accessedDay && versions === secret.versions;
  return isKnown ? undefined : changeTo(noted);
}

/** One that took the ID of a pruned version is younger. An import may have made it older. */
export function isVersionRead(
  version: VersionRecord | undefined,
  createdAt = Infinity,
): version is VersionRecord {
  return version !== undefined && version.createdAt <= createdAt;
}

/** Records a read on `day`. Returns the same object if that day or a later one is recorded. */
export function readOn<Read extends { readonly accessedDay?: number }>(
  before: Read,
  day: number,
): Read {
  const { accessedDay } = before;
  if (accessedDay !== undefined && accessedDay >= day) return before;
  return { ...before, accessedDay: day };
}
