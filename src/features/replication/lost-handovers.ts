// Finds handovers that the successor confirmed and then lost in a restore. Digests miss them if the
// restored region takes a third region for the primary: it then lists the secret only to that one.
import { arnSuffix, regionOf } from "../../base/arn.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { compareMarks, isReplica } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { Fields } from "../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../core/storage/codecs/message-fields.ts";
import { markFrom } from "../../core/storage/codecs/placement-row.ts";
import { sharedSecrets } from "../../core/services/walk-secrets.ts";
import { offerOf } from "./offered-secret.ts";
import type { RegionWire } from "./region-wire.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

/** Secrets in one offer. The receiver reads them in one turn of the event loop. */
const batchSize = 500;

/** The names of the secrets that this region handed over to `to`, which no longer knows it. */
export async function findLostHandovers(
  { deps, caller: { signal } }: Pick<OperationCall, "caller" | "deps">,
  wire: RegionWire,
  to: KnownRegion,
): Promise<readonly string[]> {
  const { view } = deps.group;
  const linked = { table: recordTables.region.name, prefix: "", after: undefined, limit: 2 };
  if ((await view.records(linked)).length < 2) return [];
  const lost: string[] = [];
  const ask = async (handedOver: Fields<"OfferedSecret">[]): Promise<void> => {
    // Claim a backlog, as `probe` does, so that the peer keeps its last announcement.
    const { lostHandovers } = await wire.ask(to, "offer", { owed: 1, handedOver });
    const names = handedOver.map(({ name }) => textOr(name));
    lost.push(...names.filter((name) => lostHandovers?.includes(name)));
  };
  const batch: Fields<"OfferedSecret">[] = [];
  for await (const secret of sharedSecrets(view, (each) => isConfirmedBy(to, each), { signal })) {
    batch.push({ ...offerOf(secret), versions: [] });
    if (batch.length === batchSize) await ask(batch.splice(0));
  }
  if (batch.length > 0) await ask(batch);
  return lost;
}

function isConfirmedBy({ region }: KnownRegion, { arn, placement }: SecretRecord): boolean {
  if (placement?.home !== region || placement.supersededBy !== undefined) return false;
  const isPending = placement.copies.some(({ task }) => task === "lead");
  return placement.grantedBy === regionOf(arn) && !isPending;
}

/**
 * The response to an offer's `handedOver`. Only a restore lowers a mark. The sender may have become
 * a holder after the backup, so the ARN's random suffix is its proof that it knows the secret.
 */
export function listLostHandovers(
  view: StateView,
  { handedOver }: Fields<"RegionOffer">,
): string[] {
  return (handedOver ?? []).slice(0, batchSize).flatMap(({ name, suffix, mark }) => {
    const secret = view.secret(textOr(name), "once");
    if (secret?.placement === undefined || arnSuffix(secret.arn) !== suffix) return [];
    const isLost = isReplica(secret) && compareMarks(secret.placement, markFrom(mark)) < 0;
    return isLost ? [secret.name] : [];
  });
}
