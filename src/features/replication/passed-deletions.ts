// A lost region may have told only some of the others of a permanent deletion. Before a failover
// they tell each other, in a form that only a holder of the secret can read or produce.
import { arnSuffix, storedSecretArn } from "../../base/arn.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import { decodePurged, purgedTable } from "../../core/machine/history.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { recordsOf } from "../../core/services/all-records.ts";
import { propose, type ProposingCall } from "../../core/services/operation-call.ts";
import { counterOf, type Fields } from "../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../core/storage/codecs/message-fields.ts";
import { isLive } from "./purged-records.ts";

export type Deletion = Fields<"DeletedSecret">;

/** More than fit into a response, and than the history keeps. */
const maxDeletions = 20_000;

export function deletionDigest({
  name,
  arn,
  placement,
}: Pick<SecretRecord, "name" | "arn"> & {
  readonly placement?: { readonly family: string } | undefined;
}): string {
  return digestOf(`${name} ${arnSuffix(arn)} ${placement?.family}`).slice(0, 22);
}

interface Selection {
  /** One name and suffix. */
  readonly only?: Fields<"OfferedSecret">;
  /** Leaves out the deletions that an earlier failover has undone. */
  readonly inEffect?: boolean;
}

/** The replicated secrets that were deleted permanently. */
export async function knownDeletions(
  view: QueryView,
  { only, inEffect = false }: Selection = {},
): Promise<Deletion[]> {
  const deletions: Deletion[] = [];
  for await (const record of recordsOf(view, purgedTable, only ? `${only.name} ` : "")) {
    const { name, family, deletedAt: atMs, by, ...purged } = decodePurged(record);
    const arn = storedSecretArn(purged.arn);
    if (family === undefined || (only && only.suffix !== arnSuffix(arn))) continue;
    if (inEffect && isLive(view, name, arn)) continue;
    const digest = deletionDigest({ name, arn, placement: { family } });
    if (deletions.push({ digest, atMs, by }) === maxDeletions) break;
  }
  return deletions;
}

/** A secret that was recreated with its ARN has changed since its deletion. */
export function isDeletedBy(
  secret: SecretRecord,
  deletion: Deletion | null | undefined,
): deletion is Deletion {
  if (!deletion || !isReplica(secret) || deletion.digest !== deletionDigest(secret)) return false;
  return counterOf(deletion.atMs, "the time of a deletion") >= secret.changedAt;
}

/** Removes a replica, and records the deletion as its primary's own notice would have. */
export async function applyDeletion(
  call: ProposingCall,
  secret: SecretRecord,
  { atMs, by }: Deletion,
): Promise<void> {
  const { name, arn, placement, createdAt, order } = secret;
  const deletedAt = counterOf(atMs, "the time of a deletion");
  const purged = {
    id: `${name} ${deletedAt} ${order}`,
    arn,
    createdAt,
    deletedAt,
    by: textOr(by),
    family: placement?.family,
  };
  const history = { after: "", since: 0, entries: [], purged: [purged] };
  const secrets = [
    { name, found: { arn, placement }, change: { kind: "removed" as const }, history },
  ];
  await propose(call, { kind: "place_secrets", expected: [], writes: [], secrets });
}
