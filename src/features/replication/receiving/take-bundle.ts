// Stores the CA bundle that a linked region sends in each phase of its CA rotation.
import { refuseCall } from "../../../contract/errors/errors.ts";
import { authoritiesIn } from "../../../core/crypto/certificate-text.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { counterOf } from "../../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../../core/storage/codecs/message-fields.ts";
import type { LinkRequest } from "../region-wire.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";

/** The old CA and the new one. */
export const maxLinkAuthorities = 2;
const maxBundleLength = 16_384;

export async function takeBundle(
  call: Pick<OperationCall, "deps" | "caller">,
  { region, clusterId }: KnownRegion,
  request: LinkRequest<"trust">,
): Promise<void> {
  const authority = textOr(request.authority);
  const authorityGeneration = counterOf(request.generation, "a generation");
  const found = authority.length > maxBundleLength ? [] : authoritiesIn(authority);
  if (found.length === 0 || found.length > maxLinkAuthorities) {
    throw refuseCall("malformed_request", { reason: "a CA bundle must hold one or two CAs" });
  }
  const isNew = await changeRecords(call, (records) => {
    const known = records.get(recordTables.region, region);
    if (known?.clusterId !== clusterId) throw refuseCall("region_unknown", { region });
    if (authorityGeneration <= (known.authorityGeneration ?? 0)) return false;
    records.put(recordTables.region, region, { ...known, authority, authorityGeneration });
    return true;
  });
  const authorities = found.map(({ fingerprint256 }) => fingerprint256);
  if (isNew) call.deps.trail.record("ReplaceRegionCa", { region, authorities });
}
