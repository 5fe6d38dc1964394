// What a region alone had written when another one became the home. It is kept aside, sealed as it
// was, until a person decides; it never becomes current by itself, and is never dropped.
import { arnSuffix, storedSecretArn } from "../../base/arn.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { Orphan } from "../../generated/record-types.ts";
import type { RecordWrite } from "../../machine/change-records.ts";
import type { StateView } from "../../machine/state-view.ts";
import { labelsOn } from "../../secrets/labels.ts";
import {
  firstPlacement,
  isKnownTo,
  markOf,
  type DocumentMark,
  type Placement,
} from "../../secrets/placement.ts";
import type { SecretRecord, VersionId, VersionRecord } from "../../secrets/secret.ts";
import { pruneAgeMs } from "../../secrets/limits.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { encodeSecret } from "../../storage/codecs/row-codec.ts";
import { isSameVersion, type OfferedVersion } from "../offered-secret.ts";

/** Names have no spaces, so that all of a secret's lie together and no other's among them. */
function orphanId(orphan: Orphan, versionId: VersionId | undefined): string {
  const { name, arn, epoch, home, grantedBy, generation } = orphan;
  // A secret that was made anew under its name counts from the beginning again.
  const suffix = arnSuffix(storedSecretArn(arn));
  return [name, epoch, home, grantedBy, generation, suffix, versionId ?? ""].join(" ");
}

/** What takes the place of a secret. */
export interface Successor {
  readonly placement: Placement;
  /** Absent: the secret is deleted, or its home does not say what it has. */
  readonly versions: ReadonlyMap<VersionId, OfferedVersion> | undefined;
  /** How many there are before old ones are pruned. */
  readonly versionsMost: number;
  /** Whether its home has forgotten the document that is replaced, whatever the marks say. */
  readonly isForgotten: boolean;
}

/**
 * The records that keep what `secret` has and the document that takes its place does not know of:
 * each version, and the settings as they were.
 */
export function orphansOf(
  view: Pick<StateView, "sealedValue" | "resourcePolicy">,
  secret: SecretRecord,
  { successor, now }: { readonly successor: Successor; readonly now: EpochMs },
): readonly RecordWrite[] {
  const { arn, name, placement = firstPlacement(arn) } = secret;
  const versions = [...secret.versions].flatMap(([versionId, version]): RecordWrite[] => {
    const { written = placement, createdAt } = version;
    const isKnown = isKnownTo(successor.placement, version.written);
    if (isKnown && !isForgotten(successor, versionId, { version, now })) return [];
    const value = view.sealedValue(name, versionId);
    const labels = [...labelsOn(secret.labels, versionId)];
    return [
      orphanWrite(versionId, {
        ...identityOf(secret, written, now),
        versionId,
        writtenAt: createdAt,
        labels,
        sealedValue: value?.sealedValue,
        sealedDataKey: value?.sealedDataKey,
        binary: value?.kind === "binary",
      }),
    ];
  });
  const isKnown = !successor.isForgotten && isKnownTo(successor.placement, placement);
  if (versions.length === 0 && isKnown) return [];
  const settings = orphanWrite(undefined, {
    ...identityOf(secret, placement, now),
    writtenAt: secret.changedAt,
    labels: [],
    binary: false,
    settings: encodeSecret(secret),
    policy: view.resourcePolicy(name),
  });
  return [...versions, settings];
}

/**
 * Its home knew of the version, and does not have it: it was pruned, or the home was brought back
 * from a backup of before.
 */
function isForgotten(
  { versions, versionsMost }: Successor,
  versionId: VersionId,
  { version, now }: { readonly version: VersionRecord; readonly now: EpochMs },
): boolean {
  if (versions === undefined || isSameVersion(versions.get(versionId), version)) return false;
  return versions.size < versionsMost || now - version.createdAt < pruneAgeMs;
}

function identityOf({ name, arn }: SecretRecord, mark: DocumentMark, keptAt: EpochMs) {
  return { name, arn, ...markOf(mark), keptAt };
}

function orphanWrite(versionId: VersionId | undefined, orphan: Orphan): RecordWrite {
  const { orphan: table } = recordTables;
  const id = orphanId(orphan, versionId);
  return { table: table.name, id, content: table.encode(orphan) };
}
