// A region that was down or cut off may have been replaced as a secret's primary. If it rotated
// too, both regions would serve a dead password. A late rotation is harmless, so it asks first.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { warningOf, type Problem } from "../../contract/health/finding.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { copyRegions } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

/** The regions that could have taken the secret over. */
export function standbysOf(view: StateView, secret: SecretRecord): readonly string[] {
  const { placement } = secret;
  if (placement === undefined) return [];
  const { epoch, home, grantedBy, lineage } = placement;
  return copyRegions(secret)
    .filter(({ region, answered }) => {
      const isNew = answered === undefined && lineage.length === 0;
      const wasPrimary = grantedBy === home && lineage.some((each) => each.home === region);
      const isReplaced = wasPrimary && (answered?.epoch ?? 0) < epoch;
      // A forgotten region has no address.
      const isLinked = (readRecord(view, recordTables.region, region)?.addresses.length ?? 0) > 0;
      return isLinked && !isNew && !isReplaced;
    })
    .map(({ region }) => region);
}

export interface Doubt {
  readonly region: string;
  /** Otherwise it does not respond. */
  readonly isPrimary: boolean;
}

/** Undefined if every standby says that it has not taken over. */
export async function askStandbys(
  { group: { view }, extensions }: ServiceDeps,
  secret: SecretRecord,
): Promise<Doubt | undefined> {
  for (const region of standbysOf(view, secret)) {
    for (const isPrimaryIn of extensions.primaries) {
      const isPrimary = await isPrimaryIn(region, secret.name);
      if (isPrimary !== false) return { region, isPrimary: isPrimary === true };
    }
  }
  return undefined;
}

export function doubtText({ region, isPrimary }: Doubt): string {
  return isPrimary
    ? `${region} has taken the secret over`
    : `${region} does not respond, and may have taken the secret over`;
}

/** One finding for each cause. */
export function waitProblems(waiting: ReadonlyMap<string, Doubt>): Problem[] {
  const causes = new Set(Array.from(waiting.values(), doubtText));
  return Array.from(causes, (cause) => {
    const all = [...waiting].filter(([, doubt]) => doubtText(doubt) === cause);
    const [name = "", { region = "" } = {}] = all[0] ?? [];
    const more = all.length > 1 ? ` So do ${all.length - 1} more.` : "";
    const remedy = `Start ${region}, or repair the link. If you know that it has not taken over, run ${quotedCommand("secret rotate", name)}. If it is lost for good, run ${quotedCommand("region forget", region)}.`;
    return {
      secret: name,
      ...warningOf(`The rotation of ${name} waits: ${cause}.${more}`, remedy),
    };
  });
}
