// An offer: a document's name, mark and version IDs. It lets another region tell whether it has the
// same document, and which values it lacks.
import { arnSuffix } from "../../base/arn.ts";
import { epochMs } from "../../base/ids.ts";
import { compareMarks, firstPlacement } from "../../core/secrets/placement.ts";
import type { SecretRecord, VersionId, VersionRecord } from "../../core/secrets/secret.ts";
import {
  counterOf,
  encodeAs,
  internal,
  type Fields,
} from "../../core/storage/codecs/internal-codec.ts";
import { markFrom, markTo } from "../../core/storage/codecs/placement-row.ts";

export function offerOf(secret: SecretRecord): Fields<"OfferedSecret"> {
  return {
    name: secret.name,
    suffix: arnSuffix(secret.arn),
    mark: markTo(secret.placement ?? firstPlacement(secret.arn)),
    versions: [...secret.versions].map(([versionId, { createdAt, written }]) => ({
      versionId,
      createdAtMs: createdAt,
      written: written && markTo(written),
    })),
  };
}

/** What an offer says about a version. */
export type OfferedVersion = Pick<VersionRecord, "createdAt" | "written">;

export function offeredVersions({
  versions,
}: Pick<Fields<"OfferedSecret">, "versions">): ReadonlyMap<VersionId, OfferedVersion> {
  return new Map(
    (versions ?? []).map(({ versionId, createdAtMs, written }) => {
      const createdAt = epochMs(counterOf(createdAtMs, "a version's creation"));
      return [versionId ?? "", { createdAt, ...(written && { written: markFrom(written) }) }];
    }),
  );
}

/** The offer's encoded size, without its few bytes of framing. */
export function offerBytes(offer: Fields<"OfferedSecret">): number {
  return encodeAs(internal.OfferedSecret, offer).length;
}

/** The IDs of the offered versions that `secret` lacks. */
export function missingVersions(
  secret: SecretRecord | undefined,
  offered: Fields<"OfferedSecret">,
): readonly VersionId[] {
  const isSame = secret !== undefined && arnSuffix(secret.arn) === offered.suffix;
  return [...offeredVersions(offered)]
    .filter(([versionId, version]) => {
      const own = isSame ? secret.versions.get(versionId) : undefined;
      return !isSameVersion(own, version);
    })
    .map(([versionId]) => versionId);
}

/** Compares creation time and mark, as two primaries or reuse after pruning can repeat an ID. */
export function isSameVersion(
  one: OfferedVersion | undefined,
  other: OfferedVersion,
): one is VersionRecord {
  if (one?.createdAt !== other.createdAt) return false;
  if (one.written === undefined || other.written === undefined) {
    return one.written === other.written;
  }
  return compareMarks(one.written, other.written) === 0;
}
