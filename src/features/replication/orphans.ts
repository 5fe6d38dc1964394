// Orphans: the writes that only this region had when another became the primary. They stay
// encrypted until an operator adopts or discards them, and are never made current or dropped
// automatically.
import { arnSuffix, storedSecretArn } from "../../base/arn.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { Orphan } from "../../generated/record-types.ts";
import type { RecordWrite } from "../../core/machine/change-records.ts";
import { historyOf, newestEntry } from "../../core/machine/history-records.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { labelsOn } from "../../core/secrets/labels.ts";
import {
  explicitCopies,
  firstPlacement,
  isKnownTo,
  isSameHomeEpoch,
  markOf,
  type DocumentMark,
  type Placement,
} from "../../core/secrets/placement.ts";
import type { SecretRecord, VersionId, VersionRecord } from "../../core/secrets/secret.ts";
import { pruneAgeMs } from "../../core/secrets/limits.ts";
import { encodeSecret } from "../../core/storage/codecs/row-codec.ts";
import { isSameVersion, type OfferedVersion } from "./offered-secret.ts";
import { propose, type ProposingCall } from "../../core/services/operation-call.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { hasStoredValue, owningServiceOf } from "../../core/secrets/owning-service.ts";

/**
 * The ID starts with the name and a space, which no name contains, so one prefix finds a secret.
 */
function orphanId(orphan: Orphan, versionId: VersionId | undefined): string {
  const { name, arn, epoch, home, grantedBy, generation } = orphan;
  // A recreated secret's generations start again, so the ID includes its ARN's suffix.
  const suffix = arnSuffix(storedSecretArn(arn));
  return [name, epoch, home, grantedBy, generation, suffix, versionId ?? ""].join(" ");
}

/** Something outside the region depends on such a secret, so it cannot wait as an orphan. */
export function isExempt(secret: SecretRecord): boolean {
  return secret.rotation !== undefined || owningServiceOf(secret) !== undefined;
}

/** The document that replaces a secret. */
export interface Successor {
  readonly placement: Placement;
  /** Undefined if the secret is deleted, or its primary did not list its versions. */
  readonly versions: ReadonlyMap<VersionId, OfferedVersion> | undefined;
  /** How many versions a secret has before old ones are pruned. */
  readonly maxVersions: number;
  /** Whether the primary lost the replaced document in a restore, whatever the marks say. */
  readonly isForgotten: boolean;
}

/**
 * Returns the orphans for the writes in `secret` that its successor never saw: one for each such
 * version, and one for the settings.
 */
export function orphansOf(
  view: StateView,
  secret: SecretRecord,
  { successor, now }: { readonly successor: Successor; readonly now: EpochMs },
): readonly RecordWrite[] {
  const { arn, name, placement = firstPlacement(arn) } = secret;
  const run = secret.rotation?.run;
  if (!hasStoredValue(secret) && lostOnlyPeriods(secret, placement, successor)) return [];
  const versions = (hasStoredValue(secret) ? [...secret.versions] : []).flatMap(
    ([versionId, version]): RecordWrite[] => {
      const { written = placement, createdAt } = version;
      const isKnown = isKnownTo(successor.placement, version.written);
      // The test of a rotation has a copy of the current value, which is deleted afterwards.
      if (run?.purpose === "test" && run.versionId === versionId) return [];
      if (isKnown && !isForgotten(successor, versionId, { version, now })) return [];
      const value = view.sealedValue(name, versionId);
      const labels = [...labelsOn(secret.labels, versionId)];
      return [
        orphanWrite(versionId, {
          ...identityOf(secret, written, now),
          versionId,
          writtenAt: createdAt,
          writtenBy: writerOf(view, secret, versionId),
          labels,
          sealedValue: value?.sealedValue,
          sealedDataKey: value?.sealedDataKey,
          binary: value?.kind === "binary",
        }),
      ];
    },
  );
  if (versions.length === 0 && !lostSettings(view, secret, placement, successor)) return [];
  const settings = orphanWrite(undefined, {
    ...identityOf(secret, placement, now),
    writtenAt: secret.changedAt,
    writtenBy: writerOf(view, secret, undefined),
    labels: [],
    binary: false,
    settings: encodeSecret(secret),
    policy: view.resourcePolicy(name),
  });
  return [...versions, settings];
}

/** Who wrote a version, or without one the last change. The successor replaces this history. */
function writerOf(
  view: StateView,
  secret: SecretRecord,
  versionId: VersionId | undefined,
): string | undefined {
  return historyOf(view, secret).entries.findLast(({ versions = [], at, latest = at }) =>
    versionId === undefined ? secret.changedAt <= latest : versions.includes(versionId),
  )?.by;
}

/** Replicas, rules and moves between regions also make a new document, but are no one's write. */
function lostSettings(
  view: StateView,
  secret: SecretRecord,
  placement: Placement,
  { placement: next, isForgotten: mayBeForgotten }: Successor,
): boolean {
  const written = lastWrite(view, secret, placement);
  if (!mayBeForgotten) return !isKnownTo(next, placement) && !isKnownTo(next, written);
  // A restored region can issue its own marks again, but not an epoch that was handed to it.
  const isHandedOver =
    placement.grantedBy !== placement.home && !isSameHomeEpoch(written, placement);
  return !isHandedOver || !isKnownTo(next, { ...placement, generation: 0 });
}

/** The mark of the last change that a client made, or else a later one. */
function lastWrite(view: StateView, secret: SecretRecord, placement: Placement): DocumentMark {
  // An entry without a generation is from before the first replica.
  const { generation = 1, at = 0, latest = at } = newestEntry(view, secret) ?? {};
  // The history says nothing of a rotation's settings, or of the replicas that a client asks for.
  // But those settings cannot change during a rotation, and its version is in the history.
  const { state, purpose, versionId = "" } = secret.rotation?.run ?? {};
  const isRotating =
    state === "running" && purpose === "rotation" && secret.versions.has(versionId);
  const isInHistory =
    secret.placement !== undefined &&
    secret.changedAt <= latest &&
    (!secret.rotation || isRotating) &&
    explicitCopies(secret).length === 0;
  const previous = placement.lineage.at(-1);
  if (!isInHistory) {
    const isFirstOfEpoch = previous?.generation === placement.generation - 1;
    return isFirstOfEpoch && placement.grantedBy !== placement.home ? previous : placement;
  }
  const epoch = placement.lineage.find((mark) => generation <= mark.generation) ?? placement;
  return { ...markOf(epoch), generation };
}

/** A former primary goes on writing periods until it learns of the failover. No one wrote those. */
function lostOnlyPeriods(
  secret: SecretRecord,
  placement: Placement,
  successor: Successor,
): boolean {
  const periods = new Set([...secret.versions.values()].map(({ written }) => written?.generation));
  let { generation } = placement;
  while (periods.has(generation)) generation -= 1;
  return (
    generation < placement.generation &&
    isKnownTo(successor.placement, { ...placement, generation })
  );
}

/** Whether the primary once had the version and lost it in a restore, rather than by pruning. */
function isForgotten(
  { versions, maxVersions }: Successor,
  versionId: VersionId,
  { version, now }: { readonly version: VersionRecord; readonly now: EpochMs },
): boolean {
  if (versions === undefined || isSameVersion(versions.get(versionId), version)) return false;
  return versions.size < maxVersions || now - version.createdAt < pruneAgeMs;
}

function identityOf({ name, arn }: SecretRecord, mark: DocumentMark, keptAt: EpochMs) {
  return { name, arn, ...markOf(mark), keptAt };
}

function orphanWrite(versionId: VersionId | undefined, orphan: Orphan): RecordWrite {
  const { orphan: table } = recordTables;
  const id = orphanId(orphan, versionId);
  return { table: table.name, id, content: table.encode(orphan) };
}

/** The bytes of orphans per Raft entry, which must fit into one message between nodes. */
const maxOrphanBytes = 1_048_576;

/** Stores orphans. Call it before their secrets are replaced. Idempotent. */
export async function storeOrphans(
  call: ProposingCall,
  orphans: readonly RecordWrite[],
): Promise<void> {
  let [start, bytes] = [0, 0];
  for (const [at, { content }] of orphans.entries()) {
    bytes += content?.length ?? 0;
    if (bytes <= maxOrphanBytes && at < orphans.length - 1) continue;
    const writes = orphans.slice(start, at + 1);
    await propose(call, { kind: "change_records", expected: [], writes });
    [start, bytes] = [at + 1, 0];
  }
}
