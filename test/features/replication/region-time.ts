import type { Clock } from "../../../src/base/clock.ts";
import { epochMs, nodeId } from "../../../src/base/ids.ts";
import { RegionClock } from "../../../src/core/consensus/runtime/region-clock.ts";

/** The clocks of a region's three voters, of which the test runs the leader. */
export class RegionTime {
  /** How far all three are off. */
  skewMs = 0;
  /** How far the leader is off besides. */
  leaderSkewMs = 0;
  /** The time that the leader goes by. */
  readonly clock: Clock;
  readonly isConfirmed: () => boolean;

  constructor(real: Clock) {
    const [self, peers] = [nodeId("leader"), [nodeId("second"), nodeId("third")]];
    const monotonicMs = (): number => real.monotonicMs();
    const own = { now: () => epochMs(real.now() + this.skewMs + this.leaderSkewMs), monotonicMs };
    const voters = new Set([self, ...peers]);
    const region = new RegionClock({ self, clock: own, voters: () => voters });
    const reported = (): RegionClock => {
      for (const peer of peers) region.record(peer, real.now() + this.skewMs);
      return region;
    };
    this.clock = { now: () => reported().now(), monotonicMs };
    this.isConfirmed = () => reported().isConfirmed();
  }
}
