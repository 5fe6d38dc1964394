// How one region asks another: over the network in a node, from hand to hand in tests.
import { refuseCall, RefusedError } from "../contract/errors/errors.ts";
import { OpenError } from "../crypto/open-error.ts";
import type { KnownRegion } from "../generated/record-types.ts";
import { MalformedBytesError } from "../storage/codecs/internal-codec.ts";
import type { LinkAnswer, LinkCall, LinkRequest } from "./link-codec.ts";

export interface RegionWire {
  /**
   * Asks the leader of the region, wherever that is. Throws `RegionUnreachable` when it did not
   * answer, and a `RefusedError` when it did not want to. Either may have been carried out.
   */
  ask<Call extends Exclude<LinkCall, "join">>(
    region: KnownRegion,
    call: Call,
    request: LinkRequest<Call>,
  ): Promise<LinkAnswer<Call>>;
}

/** An offer of nothing. It claims a backlog, so that the last announcement stays on record. */
export function probe(wire: RegionWire, region: KnownRegion): Promise<LinkAnswer<"offer">> {
  return wire.ask(region, "offer", { secrets: [], owed: 1 });
}

/** Nobody answered for the region; the message says what happened instead. */
export class RegionUnreachable extends Error {
  override readonly name = "RegionUnreachable";
}

/** Throws `region_unreachable`, for who has asked for what needs the other region. */
export async function reached<Answer>(ask: () => Promise<Answer>): Promise<Answer> {
  try {
    return await ask();
  } catch (error) {
    if (!(error instanceof RegionUnreachable)) throw error;
    throw refuseCall("region_unreachable", { reason: error.message });
  }
}

/**
 * Whether an error is trouble of one link. An answer that cannot be read is, and a key that another
 * region told and that is none: every leader would meet them, and end. What this node cannot read
 * of its own disk is a `CorruptionError`.
 */
export function isLinkTrouble(error: unknown): boolean {
  return [RefusedError, RegionUnreachable, MalformedBytesError, OpenError].some(
    (kind) => error instanceof kind,
  );
}
