// The CAs that a client needs in order to follow an address from one region to another.
import { createHash } from "node:crypto";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { identityHomePlace, recordTables } from "../../storage/codecs/record-tables.ts";
import type { TrackedView } from "./record-cache.ts";

export interface SharedCas {
  /** PEM: `own`, and the CAs of the linked regions that share identities with this one. */
  readonly bundle: string;
  /** Undefined unless this region shares identities, or did so with one that it has forgotten. */
  readonly digest: string | undefined;
}

/** With this region itself. Empty if it shares identities with none. */
export function sharingRegions(view: TrackedView): readonly string[] {
  const home = readRecord(view, recordTables.identityHome, identityHomePlace.id);
  return home === undefined ? [] : [...new Set([home.region, ...home.regions])];
}

export function sharedCasIn(view: TrackedView, own: string): SharedCas {
  const regions = sharingRegions(view);
  // A forgotten region has no record, or one without a CA.
  const others = regions.map((name) => readRecord(view, recordTables.region, name)?.authority);
  // Sorted, so that the regions agree on the digest.
  const bundle = [own, ...others]
    .flatMap((pem) => (pem ? [`${pem.trim()}\n`] : []))
    .sort()
    .join("");
  const digest = createHash("sha256").update(bundle).digest("base64url").slice(0, 16);
  return { bundle, digest: regions.length === 0 ? undefined : digest };
}
