// Replication's changes to one secret: a new placement, a received document, or its removal. A
// change is skipped if the secret is no longer as it was when the change was planned.
import type { SecretArn } from "../../../base/arn.ts";
import type { EpochMs } from "../../../base/ids.ts";
import { without } from "../../../base/objects.ts";
import { changeTo, removed } from "../change.ts";
import type { HistoryUpdate } from "../history-entry.ts";
import { hasSamePlacement, type Placement } from "../placement.ts";
import type { SealedValue, SecretChange, SecretRecord, VersionId } from "../secret.ts";

export interface PlacedSecret {
  readonly name: string;
  /** The secret under this name when the change was planned; absent if there was none. */
  readonly found: FoundPlacement | undefined;
  readonly change: PlacementChange;
  /** From the region that sent the change. From feature level 14. */
  readonly history?: HistoryUpdate;
}

export interface FoundPlacement {
  readonly arn: SecretArn;
  readonly placement: Placement | undefined;
}

export type PlacementChange =
  | { readonly kind: "placed"; readonly placement: Placement }
  /** The primary's document, encrypted with this region's keys. */
  | {
      readonly kind: "document";
      /** Its `order` is ignored: the secret keeps its own, or gets the next. */
      readonly secret: SecretRecord;
      readonly values: readonly { readonly versionId: VersionId; readonly value: SealedValue }[];
      readonly policy: string | undefined;
    }
  | { readonly kind: "removed" };

type WrittenDocument = Extract<PlacementChange, { kind: "document" }>;

/** Undefined if the secret has changed since. */
export function placeSecret(
  secret: SecretRecord | undefined,
  { found, change }: PlacedSecret,
  { lastAt, nextOrder }: { readonly lastAt: EpochMs; readonly nextOrder: number },
): SecretChange | undefined {
  if (!isAsFound(secret, found)) return undefined;
  if (change.kind === "document") return withDocument(secret, change, nextOrder);
  if (secret === undefined) return undefined;
  if (change.kind === "removed") return removed(secret);
  return placed(secret, change.placement, lastAt);
}

function isAsFound(secret: SecretRecord | undefined, found: FoundPlacement | undefined): boolean {
  if (secret === undefined || found === undefined) return secret === found;
  return secret.arn === found.arn && hasSamePlacement(secret.placement, found.placement);
}

function placed(secret: SecretRecord, placement: Placement, at: EpochMs): SecretChange {
  const successor = { ...secret, placement };
  // A tombstone is removed once the last region has confirmed the deletion.
  const isOver = secret.deletion !== undefined && secret.deletion.scheduledFor <= at;
  return isOver && placement.copies.length === 0 ? removed(successor) : changeTo(successor);
}

function withDocument(
  before: SecretRecord | undefined,
  { secret, values, policy }: WrittenDocument,
  nextOrder: number,
): SecretChange {
  const document = without(secret, "accessedDay");
  if (before === undefined) {
    const created = { ...document, order: nextOrder };
    return { secret: created, putValues: values, dropValues: [], ...policyOf(policy) };
  }
  // Each region tracks reads separately.
  const { order, accessedDay, arn } = before;
  const isSame = arn === secret.arn;
  const isRead = isSame && accessedDay !== undefined;
  const versions = isSame ? underTheirKeys(before, { secret, values }) : secret.versions;
  return {
    secret: { ...document, versions, order, ...(isRead && { accessedDay }) },
    putValues: values,
    dropValues: [...before.versions.keys()].filter((id) => !secret.versions.has(id)),
    ...policyOf(policy),
    ...(policy === undefined && before.hasResourcePolicy && { policy: null }),
  };
}

/** Versions that were already here may have been rewrapped since this was planned. */
function underTheirKeys(
  before: SecretRecord,
  { secret, values }: Pick<WrittenDocument, "secret" | "values">,
): SecretRecord["versions"] {
  const arrived = new Set(values.map(({ versionId }) => versionId));
  return new Map(
    [...secret.versions].map(([versionId, version]) => {
      const { keyRef } =
        (arrived.has(versionId) ? undefined : before.versions.get(versionId)) ?? version;
      return [versionId, { ...version, keyRef }];
    }),
  );
}

function policyOf(policy: string | undefined): Pick<SecretChange, "policy"> {
  return policy === undefined ? {} : { policy };
}
