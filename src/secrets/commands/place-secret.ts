// What becomes of a secret by the word of its placement: it is kept in more regions or fewer, gets
// another home, or is written down as its home has it. Planned on what was found, and left alone
// when that is not there any more.
import type { SecretArn } from "../../base/arn.ts";
import type { EpochMs } from "../../base/ids.ts";
import { without, withMembers } from "../../base/objects.ts";
import { changeTo, removed } from "../change.ts";
import { hasSamePlacement, type Placement } from "../placement.ts";
import type { SealedValue, SecretChange, SecretRecord, VersionId } from "../secret.ts";

export interface PlacedSecret {
  readonly name: string;
  /** What was found under the name when this was planned; absent: nothing. */
  readonly found: FoundPlacement | undefined;
  readonly change: PlacementChange;
}

export interface FoundPlacement {
  readonly arn: SecretArn;
  readonly placement: Placement | undefined;
}

export type PlacementChange =
  | { readonly kind: "placed"; readonly placement: Placement }
  /** The secret as its home has it, sealed with this region's keys. */
  | {
      readonly kind: "document";
      /** Its `order` means nothing: it keeps the one it has here, or gets the next. */
      readonly secret: SecretRecord;
      readonly values: readonly { readonly versionId: VersionId; readonly value: SealedValue }[];
      readonly policy: string | undefined;
    }
  | { readonly kind: "removed" };

type WrittenDocument = Extract<PlacementChange, { kind: "document" }>;

/** Nothing, when the secret is not as it was found. */
export function placeSecret(
  secret: SecretRecord | undefined,
  { found, change }: PlacedSecret,
  { lastAt, nextOrder }: { readonly lastAt: EpochMs; readonly nextOrder: number },
): SecretChange | undefined {
  if (!isAsFound(secret, found)) return undefined;
  if (change.kind === "document") return writtenDown(secret, change, nextOrder);
  if (secret === undefined) return undefined;
  if (change.kind === "removed") return removed(secret);
  return placed(secret, change.placement, lastAt);
}

function isAsFound(secret: SecretRecord | undefined, found: FoundPlacement | undefined): boolean {
  if (secret === undefined || found === undefined) return secret === found;
  return secret.arn === found.arn && hasSamePlacement(secret.placement, found.placement);
}

function placed(secret: SecretRecord, placement: Placement, at: EpochMs): SecretChange {
  const successor = withMembers(secret, { placement });
  // Who deleted it was not kept waiting for regions that were still to be told.
  const isOver = secret.deletion !== undefined && secret.deletion.scheduledFor <= at;
  return isOver && placement.copies.length === 0 ? removed(successor) : changeTo(successor);
}

function writtenDown(
  before: SecretRecord | undefined,
  { secret, values, policy }: WrittenDocument,
  nextOrder: number,
): SecretChange {
  const document = without(secret, "accessedDay");
  if (before === undefined) {
    const created = { ...document, order: nextOrder };
    return { secret: created, putValues: values, dropValues: [], ...policyOf(policy) };
  }
  // When it was read is each region's own to know.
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

/** Data keys of values that were here already may have been sealed again since this was planned. */
function underTheirKeys(
  before: SecretRecord,
  { secret, values }: Pick<WrittenDocument, "secret" | "values">,
): SecretRecord["versions"] {
  const brought = new Set(values.map(({ versionId }) => versionId));
  return new Map(
    [...secret.versions].map(([versionId, version]) => {
      const { keyRef } =
        (brought.has(versionId) ? undefined : before.versions.get(versionId)) ?? version;
      return [versionId, { ...version, keyRef }];
    }),
  );
}

function policyOf(policy: string | undefined): Pick<SecretChange, "policy"> {
  return policy === undefined ? {} : { policy };
}
