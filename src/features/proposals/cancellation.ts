// A restore or a move between regions cancels what is pending: a backup may hold a proposal
// that was rejected since, and a returning region one that was made again in the other. Epochs
// only rise, so comparing them cancels a proposal permanently, even before its record is closed.
import type { QueryView } from "../../core/machine/state-view.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { decidingRegion } from "../../core/services/regions/identity-home.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables, identityHomeId } from "../../core/storage/codecs/record-tables.ts";
import type { ProposalEpochs, StoredProposal } from "../../generated/record-types.ts";

/** What has never been shared with another region is in epoch 1. */
export function epochsOf(
  view: QueryView,
  region: string,
  targets: readonly { readonly name: string }[],
): ProposalEpochs {
  const home = readRecord(view, recordTables.identityHome, identityHomeId);
  return {
    region,
    restoredAt: view.forgottenTimes().at(-1)?.until ?? 0,
    active: home === undefined || decidingRegion(home) === region ? (home?.epoch ?? 1) : 0,
    targets: targets.map(({ name }) => epochOf(view.secret(name))),
  };
}

function epochOf(secret: SecretRecord | undefined): number {
  return (secret?.placement?.supersededBy ?? secret?.placement)?.epoch ?? 1;
}

/** Why a pending proposal is cancelled, if it is. */
export function cancellationOf(
  view: QueryView,
  { epochs: then, targets }: StoredProposal,
): string | undefined {
  if (then === undefined) return undefined;
  const now = epochsOf(view, then.region, targets);
  if (now.restoredAt !== then.restoredAt) return "The region was restored from a backup.";
  const hasMoved =
    (then.active !== 0 && now.active !== then.active) ||
    now.targets.some((epoch, at) => epoch > (then.targets[at] ?? 0));
  return hasMoved ? "Its secrets were moved to another region." : undefined;
}
