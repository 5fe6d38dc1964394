// Until when stolen keys reveal what this region has: its own former keys, or a linked region's.
import type { KeyReplacement } from "../../../generated/record-types.ts";
import type { StateView } from "../../machine/state-view.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import type { ServiceDeps } from "../deps.ts";
import { revocationId, keyReplacementId } from "../regions/revocation-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { isHolder } from "../../secrets/placement.ts";

/** Undefined if the region still has its first keys, and knows of no theft. */
export function keyReplacement(view: Pick<StateView, "record">): KeyReplacement | undefined {
  return readRecord(view, recordTables.keyReplacement, keyReplacementId);
}

/** When the other regions stopped trusting that one. */
export function stolenAt(view: Pick<StateView, "record">, region: string): number | undefined {
  return readRecord(
    view,
    recordTables.revocation,
    revocationId({ kind: "region-stolen", subject: region }),
  )?.at;
}

/** What the survivor wrote between the theft and this region's restore never reached the thief. */
export function revealedUntil({
  group: { view },
  identity,
}: Pick<ServiceDeps, "group" | "identity">): number | undefined {
  const replaced = keyReplacement(view);
  if (replaced === undefined || replaced.region !== undefined) return replaced?.at;
  const cutOff = stolenAt(view, identity.region) ?? -1;
  const backupAt = view.forgottenTimes().findLast(({ after }) => after <= replaced.at)?.after ?? 0;
  return cutOff >= backupAt ? Math.min(cutOff, replaced.at) : replaced.at;
}

/** Another region's keys reveal only the secrets that it had. */
export function wasRevealed(view: Pick<StateView, "record">, secret: SecretRecord): boolean {
  const region = keyReplacement(view)?.region;
  return !region || isHolder(secret, region);
}
