// What a connection between nodes may take. Only a node of the cluster gets one, and it carries the
// calls of all who ask that node, so these are bounds for a node gone wrong, not for a busy one.
import type { PortLimits } from "../../http2/http2-connection.ts";

/** Beyond so many, forwarded calls wait where they come from. */
const streams = 32_768;
/** All calls may be given up at once, when a leader stalls: Raft's stream must outlive that. */
const ofAllCalls = { capacity: 2 * streams, perSecond: streams };

export const peerLimits: PortLimits = {
  streams,
  // With less, an append or a chunk of a snapshot takes several round trips. No more: a ping waits
  // behind it, and has a second. That takes 10 Mbit/s between nodes.
  windowBytes: 1024 * 1024,
  heldBytes: 64 * 1024 * 1024,
  brokenStreams: ofAllCalls,
  idleFrames: ofAllCalls,
  // Whoever is frozen or gone is given up after about two seconds.
  keepAlive: { silentMs: 500, answerMs: 1_000, lookEveryMs: 250 },
};
