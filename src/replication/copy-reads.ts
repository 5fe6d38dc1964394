// On which day copies were last read (AWS: LastAccessedDate of ReplicationStatus). Their home asks
// when it compares them, so that a read costs the link nothing.
import type { EndSignal } from "../base/call-end.ts";
import type { KnownRegion } from "../generated/record-types.ts";
import type { PlacementChange } from "../secrets/commands/place-secret.ts";
import { dayMs } from "../secrets/limits.ts";
import { copyRegions, homeRegionOf, isReplica } from "../secrets/placement.ts";
import type { SecretRecord } from "../secrets/secret.ts";
import type { OperationCall } from "../services/operation-call.ts";
import type { ServiceDeps } from "../services/deps.ts";
import { placeSecrets } from "../services/secrets/place-secrets.ts";
import { counterOf } from "../storage/codecs/internal-codec.ts";
import { textOr } from "../storage/codecs/message-fields.ts";
import { sharedSecrets } from "./document-digests.ts";
import type { LinkAnswer, LinkRequest, RegionWire } from "./region-wire.ts";

/** In one answer, and so in one command of the home. */
const readsMost = 500;
/** Enough for two million copies; a region that tells of more is not asked for ever. */
const answersMost = 4_000;

/** A page of the copies of `home` that were read here. Throws `timed_out` when nobody waits. */
export async function toldReads(
  { group, accessNotes }: ServiceDeps,
  home: string,
  { from }: LinkRequest<"reads">,
  signal: EndSignal | undefined,
): Promise<LinkAnswer<"reads">> {
  const first = counterOf(from, "the order of a secret");
  const walk = { after: first === 0 ? undefined : first - 1, signal };
  const isTheirs = (secret: SecretRecord): boolean => homeRegionOf(secret) === home;
  const reads: { name: string; day: number }[] = [];
  for await (const secret of sharedSecrets(group.view, isTheirs, walk)) {
    if (reads.length === readsMost) return { reads, next: secret.order };
    const { name, accessedDay: day } = accessNotes.shown(secret);
    if (day !== undefined) reads.push({ name, day });
  }
  return { reads };
}

/** Writes the days down beside the copies. Throws what the wire throws, and `RefusedError`. */
export async function learnReads(
  call: Pick<OperationCall, "deps" | "caller">,
  wire: RegionWire,
  to: KnownRegion,
): Promise<void> {
  const { clock } = call.deps;
  let from = 0;
  for (let answers = 0; answers < answersMost; answers += 1) {
    const { reads, next } = await wire.ask(to, "reads", { from });
    const today = Math.floor(clock.now() / dayMs);
    const told = (reads ?? []).slice(0, readsMost);
    const days = new Map(told.map(({ name, day }) => [textOr(name), Math.min(day ?? 0, today)]));
    await placeSecrets(call, [...days.keys()], (secret) =>
      readThere(secret, to.region, days.get(secret.name) ?? 0),
    );
    from = counterOf(next, "the order of a secret");
    if (from === 0) return;
  }
}

/** It makes no new document: nobody is owed anything for it. */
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
