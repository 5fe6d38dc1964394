// The day on which each replica was last read (AWS: LastAccessedDate of ReplicationStatus). The
// primary fetches these with each comparison, so a read causes no traffic between regions.
import type { EndSignal } from "../../base/call-end.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import type { PlacementChange } from "../../core/secrets/commands/place-secret.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { copyRegions, homeRegionOf, isReplica } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { placeSecrets } from "../../core/services/secrets/place-secrets.ts";
import { counterOf } from "../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../core/storage/codecs/message-fields.ts";
import { sharedSecrets } from "../../core/services/walk-secrets.ts";
import type { LinkResponse, LinkRequest, RegionWire } from "./region-wire.ts";

/** Entries in one response, and so in one Raft entry of the primary. */
const maxReads = 500;
/** Enough for two million replicas; it bounds the loop if a region keeps returning pages. */
const maxPages = 4_000;

/**
 * A page of the replicas of `home` that were read here. Throws `timed_out` once the signal aborts.
 */
export async function listReads(
  { group, accessNotes }: ServiceDeps,
  home: string,
  { from }: LinkRequest<"reads">,
  signal: EndSignal | undefined,
): Promise<LinkResponse<"reads">> {
  const first = counterOf(from, "the order of a secret");
  const walk = { after: first === 0 ? undefined : first - 1, signal };
  const isTheirs = (secret: SecretRecord): boolean => homeRegionOf(secret) === home;
  const reads: { name: string; day: number }[] = [];
  for await (const secret of sharedSecrets(group.view, isTheirs, walk)) {
    if (reads.length === maxReads) return { reads, next: secret.order };
    const { name, accessedDay: day } = accessNotes.shown(secret);
    if (day !== undefined) reads.push({ name, day });
  }
  return { reads };
}

/** Fetches access days into the placements. Throws the transport's errors and `RefusedError`. */
export async function fetchReads(
  call: Pick<OperationCall, "deps" | "caller">,
  wire: RegionWire,
  to: KnownRegion,
): Promise<void> {
  const { clock } = call.deps;
  let from = 0;
  for (let pages = 0; pages < maxPages; pages += 1) {
    const { reads, next } = await wire.ask(to, "reads", { from });
    const today = Math.floor(clock.now() / dayMs);
    const page = (reads ?? []).slice(0, maxReads);
    const days = new Map(page.map(({ name, day }) => [textOr(name), Math.min(day ?? 0, today)]));
    await placeSecrets(call, [...days.keys()], (secret) =>
      readThere(secret, to.region, days.get(secret.name) ?? 0),
    );
    from = counterOf(next, "the order of a secret");
    if (from === 0) return;
  }
}

/** Records a later access day. The mark does not change, so this triggers no replication. */
function readThere(
  secret: SecretRecord,
  region: string,
  accessedDay: number,
): PlacementChange | undefined {
  const { placement } = secret;
  const read = copyRegions(secret).find((copy) => copy.region === region);
  if (placement === undefined || read === undefined || isReplica(secret)) return undefined;
  if (accessedDay <= (read.accessedDay ?? 0)) return undefined;
  const copies = placement.copies.map((copy) => (copy === read ? { ...copy, accessedDay } : copy));
  return { kind: "placed", placement: { ...placement, copies } };
}
