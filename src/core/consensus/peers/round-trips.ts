// Measures the round trip to each peer with the reports that nodes exchange every second. A report
// echoes the timestamp of the last one received, advanced by the time since, so no clocks need to
// agree.
import type { NodeId } from "../../../base/ids.ts";
import type { PeerReport } from "./peer-codec.ts";

/** The least of this many samples counts, so that a busy node does not seem distant. */
const keptSamples = 30;
/** No timer allows for a longer round trip, which would approach the election timeout. */
const maxRoundTripMs = 300;

type Stamps = Pick<PeerReport, "sentAtMs" | "echoMs">;

export class RoundTrips {
  readonly #monotonicMs: () => number;
  /** Each peer's last timestamp minus the time of its arrival, and the latest round trips. */
  readonly #peers = new Map<NodeId, { offsetMs: number; samples: readonly number[] }>();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  stampsFor(peer: NodeId): Stamps {
    const [sentAtMs, known] = [this.#monotonicMs(), this.#peers.get(peer)];
    return { sentAtMs, echoMs: known && known.offsetMs + sentAtMs };
  }

  take(from: NodeId, { sentAtMs, echoMs }: Stamps): void {
    if (sentAtMs === undefined) return;
    const nowMs = this.#monotonicMs();
    const earlier = this.#peers.get(from)?.samples ?? [];
    // An echo from the future is that of an earlier process, whose clock has run for longer.
    const isSample = echoMs !== undefined && echoMs <= nowMs;
    const samples = isSample ? [...earlier, nowMs - echoMs].slice(-keptSamples) : earlier;
    this.#peers.set(from, { offsetMs: sentAtMs - nowMs, samples });
  }

  /** Undefined until the peer has echoed a report. */
  to(peer: NodeId): number | undefined {
    const samples = this.#peers.get(peer)?.samples ?? [];
    return samples.length === 0 ? undefined : Math.round(Math.min(...samples));
  }

  /**
   * The round trip that timers allow for: after the loss of a site, a quorum may need any voter.
   */
  longest(voters: Iterable<NodeId>): number {
    const trips = Array.from(voters, (voter) => this.to(voter) ?? 0);
    return Math.min(Math.max(0, ...trips), maxRoundTripMs);
  }
}
