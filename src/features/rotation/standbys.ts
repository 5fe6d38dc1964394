// Keeps two regions from rotating the same secret on its schedule.
//
// Suppose that us-east-1 is cut off, and an operator fails over to us-west-2. Until the link is
// back, each region believes that it is the secret's primary. A rotation in us-east-1 would then
// break the password that us-west-2 serves. A late rotation is harmless, so a scheduled rotation
// starts only after every standby has confirmed that it has not taken the secret over.
import type { StateView } from "../../core/machine/state-view.ts";
import { copyRegions } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { objectionMeanings, type Objection } from "./shared/objections.ts";
import type { JudgedFinding } from "./subject.ts";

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

/** Returns a finding for the first standby that has taken the secret over or does not respond. */
export async function askStandbys(
  { group: { view }, extensions }: ServiceDeps,
  secret: SecretRecord,
): Promise<readonly JudgedFinding[]> {
  if (extensions.otherRegions === undefined) return [];
  for (const region of standbysOf(view, secret)) {
    const isPrimary = await extensions.otherRegions.isPrimaryIn(region, secret.name);
    if (isPrimary === false) continue;
    const code = isPrimary ? "taken_over" : "standby_silent";
    const sentence = `${describeTakeover({ code, region })}. Scheduled rotations wait, because one here would break the password there. ${objectionMeanings[code].remedy}`;
    const verdict = isPrimary ? "fails" : "untried";
    return [{ verdict, region, sentence, objection: { code, region } }];
  }
  return [];
}

export function describeTakeover({ code, region }: Objection): string {
  return code === "taken_over"
    ? `${region} has taken the secret over`
    : `${region} does not respond, and may have taken the secret over`;
}
