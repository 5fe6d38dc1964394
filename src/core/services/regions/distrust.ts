// Stops trusting a linked region, and keeps all that its successor needs in order to return like a
// region that was rebuilt: its replicas, its rules, the stand-in and the record of the takeover.
import type { Revocation } from "../../../generated/record-types.ts";
import { sessionKeyId } from "../authorization/session-key.ts";
import type { PlannedRecords } from "../change-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { keyReplacementId } from "./revocation-records.ts";

const { region: regions } = recordTables;

export function distrust(records: PlannedRecords, region: string): void {
  const known = records.get(regions, region);
  if (known === undefined || known.clusterId === "") return;
  const none = new Uint8Array();
  const card = {
    clusterId: "",
    addresses: [],
    authority: "",
    agreementKey: none,
    signingKey: none,
  };
  records.put(regions, region, {
    ...known,
    ...card,
    formerKeys: [],
    rebuilt: true,
    wasForgotten: true,
  });
  // The source generates another. In a follower, this one has that region among its holders.
  const key = records.get(recordTables.sessionKey, sessionKeyId);
  if (key?.holders.some((holder) => holder.region === region) === true) {
    records.remove(recordTables.sessionKey, sessionKeyId);
  }
}

/** Applies a revocation of the kind `region-stolen`, whose holder is the stolen cluster. */
export function distrustStolen(records: PlannedRecords, { subject, holder, at }: Revocation): void {
  const known = records.get(regions, subject);
  if (known === undefined) return;
  noteExposure(records, subject, at);
  if (known.clusterId === holder) distrust(records, subject);
}

/** From now on, `cluster exposed` lists what the stolen region had at that time. */
export function noteExposure(records: PlannedRecords, region: string, at: number): void {
  const earlier = records.get(recordTables.keyReplacement, keyReplacementId);
  const isCovered =
    earlier !== undefined && earlier.at >= at && [undefined, "", region].includes(earlier.region);
  if (isCovered) return;
  records.put(recordTables.keyReplacement, keyReplacementId, {
    formerAuditKeys: [],
    ...earlier,
    at: Math.max(at, earlier?.at ?? 0),
    region: earlier === undefined || earlier.region === region ? region : "",
  });
}
