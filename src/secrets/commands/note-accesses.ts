// On which day secrets were last read (AWS: LastAccessedDate). Many reads travel in one command, so
// that a read costs the log nothing.
import { withMembers } from "../../base/objects.ts";
import { changeTo, isTarget } from "../change.ts";
import type { SecretChange, SecretRecord, SecretTarget, VersionId } from "../secret.ts";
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
}

export type NoteAccessesReply = Record<string, never>;

/**
 * A day moves on and never back, and that is no change of the secret: `changedAt` stays. Nothing
 * for a secret that is gone, and for days that are known.
 */
export function noteAccess(
  secret: SecretRecord | undefined,
  read: SecretRead,
  day: number,
): SecretChange | undefined {
  if (!isTarget(secret, read)) return undefined;
  let { versions } = secret;
  for (const versionId of read.versionIds) {
    const version = versions.get(versionId);
    if (version === undefined) continue;
    const successor = readOn(version, day);
    if (successor !== version) versions = withVersion(versions, versionId, successor);
  }
  const noted = withMembers(readOn(secret, day), { versions });
  const isKnown = noted.accessedDay === secret.accessedDay && versions === secret.versions;
  return isKnown ? undefined : changeTo(noted);
}

/** A secret or a version once it was read on `day`; the very same, if that is known of it. */
export function readOn<Read extends { readonly accessedDay?: number }>(
  before: Read,
  day: number,
): Read {
  const { accessedDay } = before;
  if (accessedDay !== undefined && accessedDay >= day) return before;
  return withMembers(before, { accessedDay: day } as Partial<Read>);
}
