// A leader's replication state for one follower: how far the logs match, and what is in flight.
import { logIndex, type LogIndex } from "../../base/ids.ts";
import { nextProgress } from "./next-state.ts";

export interface Progress {
  /** Invariant: the follower durably holds everything up to here. `matchIndex < nextIndex`. */
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;

  /**
   * `probe`: searching for where the logs match, one message at a time. `replicate`: pipelining
   * appends. `snapshot`: waiting for a snapshot, because the entries it needs are compacted.
   */
  readonly mode: "probe" | "replicate" | "snapshot";

  /** A probe is in flight. Appends pause until it or a heartbeat gets a response. */
  readonly isProbeOut: boolean;

  /** The driver is carrying out a `send_entries` to this follower. */
  readonly isSending: boolean;

  /** Unacknowledged appends, oldest first. */
  readonly inFlight: readonly { readonly last: LogIndex; readonly sizeBytes: number }[];

  /** The commit index last sent to the follower. */
  readonly sentCommit: LogIndex;

  /** Whether the follower has responded since the last quorum check. */
  readonly isActive: boolean;

  /** The newest read round that the follower has acknowledged. */
  readonly ackedRound: number;
}

/** Limits on unacknowledged appends to one follower. At either limit, the leader waits. */
export interface FlowLimits {
  readonly maxInFlightMessages: number;
  readonly maxInFlightBytes: number;
}

export function newProgress(lastIndex: LogIndex): Progress {
  return {
    matchIndex: logIndex(0),
    nextIndex: logIndex(lastIndex + 1),
    mode: "probe",
    isProbeOut: false,
    isSending: false,
    inFlight: [],
    sentCommit: logIndex(0),
    isActive: false,
    ackedRound: 0,
  };
}

export function canSend(progress: Progress, limits: FlowLimits): boolean {
  if (progress.isSending || progress.mode === "snapshot") return false;
  if (progress.mode === "probe") return !progress.isProbeOut;
  const inFlightBytes = progress.inFlight.reduce((sum, sent) => sum + sent.sizeBytes, 0);
  return (
    progress.inFlight.length < limits.maxInFlightMessages && inFlightBytes < limits.maxInFlightBytes
  );
}

/** Records a sent append. `replicate` advances `nextIndex`; `probe` waits for the response. */
export function sent(progress: Progress, last: LogIndex, sizeBytes: number): Progress {
  if (progress.mode === "probe") {
    return nextProgress(progress, { isSending: false, isProbeOut: true });
  }
  const carriesEntries = last >= progress.nextIndex;
  return nextProgress(progress, {
    isSending: false,
    nextIndex: logIndex(Math.max(progress.nextIndex, last + 1)),
    inFlight: carriesEntries ? [...progress.inFlight, { last, sizeBytes }] : progress.inFlight,
  });
}

export function matched(progress: Progress, index: LogIndex): Progress {
  return nextProgress(progress, {
    mode: "replicate",
    isProbeOut: false,
    matchIndex: logIndex(Math.max(progress.matchIndex, index)),
    nextIndex: logIndex(Math.max(progress.nextIndex, index + 1)),
    inFlight: progress.inFlight.filter((message) => message.last > index),
  });
}

/** Returns to probing at `nextIndex`, but never at or below `matchIndex`. */
export function probeFrom(progress: Progress, nextIndex: LogIndex): Progress {
  return nextProgress(progress, {
    mode: "probe",
    isProbeOut: false,
    nextIndex: logIndex(Math.max(progress.matchIndex + 1, nextIndex)),
    inFlight: [],
  });
}
