// Keeps two regions from rotating the same secret on its schedule.
//
// Suppose that us-east-1 is cut off, and an operator fails over to us-west-2. Until the link is
// back, each region believes that it is the secret's primary. A rotation in us-east-1 would then
// break the password that us-west-2 serves. A late rotation is harmless, so a scheduled rotation
// starts only after every standby has confirmed that it has not taken the secret over.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { warningOf, type Problem } from "../../contract/health/finding.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { copyRegions } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

/** Returns the regions that have a replica of the secret and could have taken it over. */
export function standbysOf(view: StateView, secret: SecretRecord): readonly string[] {
  const { placement } = secret;
  if (placement === undefined) return [];
  const { epoch, home, grantedBy, lineage } = placement;
  const isPrimaryByFailover = grantedBy === home;
  return copyRegions(secret)
    .filter(({ region, answered }) => {
      // A region that never received the secret cannot have taken it over, so skip a replica that
      // has not yet acknowledged the secret. This applies only if the secret has never had another
      // primary, because a former primary may have sent the secret to that replica.
      const isNew = answered === undefined && lineage.length === 0;
      // After a failover, skip a former primary until it has acknowledged the failover. It is
      // probably down, and rotations would otherwise wait for the whole outage.
      const wasPrimary = lineage.some((each) => each.home === region);
      const isReplaced = isPrimaryByFailover && wasPrimary && (answered?.epoch ?? 0) < epoch;
      // Skip a region that an operator has removed with `region forget`, which leaves no address.
      const isLinked = (readRecord(view, recordTables.region, region)?.addresses.length ?? 0) > 0;
      return isLinked && !isNew && !isReplaced;
    })
    .map(({ region }) => region);
}

/** A standby that has taken a secret over, or may have. */
export interface PossibleTakeover {
  readonly region: string;
  /** This is true if the region says that it is the primary, and false if it does not respond. */
  readonly isPrimary: boolean;
}

/** Returns the first standby that has taken the secret over or does not respond, if any. */
export async function askStandbys(
  { group: { view }, extensions }: ServiceDeps,
  secret: SecretRecord,
): Promise<PossibleTakeover | undefined> {
  for (const region of standbysOf(view, secret)) {
    for (const isPrimaryIn of extensions.primaries) {
      const isPrimary = await isPrimaryIn(region, secret.name);
      if (isPrimary !== false) return { region, isPrimary: isPrimary === true };
    }
  }
  return undefined;
}

export function describeTakeover({ region, isPrimary }: PossibleTakeover): string {
  return isPrimary
    ? `${region} has taken the secret over`
    : `${region} does not respond, and may have taken the secret over`;
}

/**
 * Reports the waiting rotations to `doctor`. `waiting` is keyed by the secret's name. Rotations
 * that wait for the same reason get one warning, which names the first and counts the others.
 */
export function reportWaitingRotations(waiting: ReadonlyMap<string, PossibleTakeover>): Problem[] {
  const byCause = new Map<string, { name: string; region: string; others: number }>();
  for (const [name, takeover] of waiting) {
    const cause = describeTakeover(takeover);
    const first = byCause.get(cause);
    if (first === undefined) byCause.set(cause, { name, region: takeover.region, others: 0 });
    else first.others += 1;
  }
  return Array.from(byCause, ([cause, { name, region, others }]) => {
    const more = others > 0 ? ` So do ${others} more.` : "";
    const remedy = `Start ${region}, or repair the link. If you know that it has not taken over, run ${quotedCommand("secret rotate", name)}. If it is lost for good, run ${quotedCommand("region forget", region)}.`;
    return {
      secret: name,
      ...warningOf(`The rotation of ${name} waits: ${cause}.${more}`, remedy),
    };
  });
}
