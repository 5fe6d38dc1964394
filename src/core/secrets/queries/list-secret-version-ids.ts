// The versions of one secret, newest first, a page at a time.
import type { EpochMs } from "../../../base/ids.ts";
import { labelsOn } from "../labels.ts";
import { emptyVersion } from "../rotation.ts";
import {
  pendingLabel,
  type SecretRecord,
  type StagingLabel,
  type VersionId,
  type VersionRecord,
} from "../secret.ts";

export interface VersionPageRequest {
  readonly includeDeprecated: boolean;
  /** Where the previous page ended; absent for the first page. */
  readonly after: VersionCursor | undefined;
  /** How many versions a page holds at most; at least 1. */
  readonly limit: number;
}

/**
 * The last version of a page, not an offset, so that writes and pruning between pages neither
 * repeat nor skip a version that existed throughout.
 */
export interface VersionCursor {
  readonly versionId: VersionId;
  readonly createdAt: EpochMs;
}

export interface VersionPage {
  readonly versions: readonly ListedVersion[];
  /** Absent on the last page. */
  readonly next: VersionCursor | undefined;
}

export interface ListedVersion {
  readonly versionId: VersionId;
  readonly createdAt: EpochMs;
  /** In whole days since the Unix epoch; absent when it was never read. */
  readonly accessedDay: number | undefined;
  /** Sorted; absent for a deprecated version, which has none. */
  readonly labels: readonly StagingLabel[] | undefined;
}

/** Works on a secret scheduled for deletion too: AWS declares no error for that case. */
export function listSecretVersionIds(
  secret: SecretRecord,
  { includeDeprecated, after, limit }: VersionPageRequest,
): VersionPage {
  const rest = [...secret.versions]
    .map(([versionId, version]) => listed(secret, versionId, version))
    .concat(waiting(secret))
    .filter(({ labels }) => includeDeprecated || labels !== undefined)
    .sort(byAge)
    .filter((version) => after === undefined || byAge(version, after) > 0);
  const versions = rest.slice(0, limit);
  const last = versions.at(-1);
  const isLast = last === undefined || versions.length === rest.length;
  return {
    versions,
    next: isLast ? undefined : { versionId: last.versionId, createdAt: last.createdAt },
  };
}

function listed(
  secret: SecretRecord,
  versionId: VersionId,
  { createdAt, accessedDay }: VersionRecord,
): ListedVersion {
  const held = labelsOn(secret.labels, versionId);
  const labels = held.length === 0 ? undefined : held;
  return { versionId, createdAt, accessedDay, labels };
}

/** The version of a rotation that has no value yet. */
function waiting(secret: SecretRecord): readonly ListedVersion[] {
  const versionId = emptyVersion(secret);
  const startedAt = secret.rotation?.run?.startedAt;
  if (versionId === undefined || startedAt === undefined) return [];
  return [{ versionId, createdAt: startedAt, accessedDay: undefined, labels: [pendingLabel] }];
}

/** Newest first. Ties are broken by ID, so that a cursor's position is unambiguous. */
function byAge(one: VersionCursor, other: VersionCursor): number {
  if (one.createdAt !== other.createdAt) return other.createdAt - one.createdAt;
  if (one.versionId === other.versionId) return 0;
  return one.versionId < other.versionId ? -1 : 1;
}
