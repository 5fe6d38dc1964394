// What a port allows each of its connections. Callers and the other nodes of a region get different
// figures: DESIGN.md has both, and says which limit meets which attack.
import type { BucketSettings } from "../base/token-buckets.ts";
import type { KeepAlive } from "./connection-time.ts";

type Rate = Omit<BucketSettings, "keys">;

export interface PortLimits {
  /** At a time. */
  readonly streams: number;
  /** What a stream takes of a body that nobody reads; `firstWindow` at least. */
  readonly windowBytes: number;
  /** Requests that have not come whole, and answers that were not taken. */
  readonly heldBytes: number;
  /** Streams that were broken off, by the far end or for its faults: work that came to nothing. */
  readonly brokenStreams: Rate;
  /** Frames that ask for nothing, beyond those that come with every call. */
  readonly idleFrames: Rate;
  readonly keepAlive: KeepAlive;
}
