// The leader's handling of append and heartbeat responses: updates the follower's progress,
// advances the commit index, releases reads, and sends more entries.
import { assert, unreachable } from "../../base/assert.ts";
import { logIndex, type LogIndex, type NodeId } from "../../base/ids.ts";
import { advanceCommit } from "./commit.ts";
import type { StepResult } from "./effect.ts";
import type { AppendResponse, HeartbeatResponse } from "./input.ts";
import { lastAtMost, type LogPosition, type LogTerms } from "./log-terms.ts";
import { matched, probeFrom, type Progress } from "./progress.ts";
import { releaseReads } from "./read-index.ts";
import { replicateTo, withProgress } from "./replicate.ts";
import type { RaftState } from "./state.ts";
import { nextProgress } from "./next-state.ts";
import { urgeSuccessor } from "./transfer.ts";

export function onAppendResponse(
  state: RaftState,
  from: NodeId,
  response: AppendResponse,
): StepResult {
  const { role } = state;
  const known = role.kind === "leader" ? role.progress.get(from) : undefined;
  if (role.kind !== "leader" || known === undefined) return { state, effects: [] };
  const received = nextProgress(known, {
    isActive: true,
    ackedRound: Math.max(known.ackedRound, response.readRound),
  });
  const progress = afterResponse(state, received, response.answer);
  const released = releaseReads(withProgress(state, role, from, progress));
  const committed = advanceCommit(released.state);
  const more = replicateTo(committed.state, from);
  const urged = urgeSuccessor(more.state, from);
  return {
    state: urged.state,
    effects: [...released.effects, ...committed.effects, ...more.effects, ...urged.effects],
  };
}

export function onHeartbeatResponse(
  state: RaftState,
  from: NodeId,
  response: HeartbeatResponse,
): StepResult {
  const { role } = state;
  const known = role.kind === "leader" ? role.progress.get(from) : undefined;
  if (role.kind !== "leader" || known === undefined) return { state, effects: [] };
  const progress = nextProgress(known, {
    isActive: true,
    // The follower is reachable, so assume that an outstanding probe was lost and allow another.
    isProbeOut: false,
    ackedRound: Math.max(known.ackedRound, response.readRound),
  });
  const released = releaseReads(withProgress(state, role, from, progress));
  const more = replicateTo(released.state, from);
  return { state: more.state, effects: [...released.effects, ...more.effects] };
}

function afterResponse(
  state: RaftState,
  progress: Progress,
  response: AppendResponse["answer"],
): Progress {
  // In snapshot mode, only a match at or after the start of the log resumes replication.
  const isWaiting = progress.mode === "snapshot";
  if (isWaiting && (response.kind !== "matched" || response.index < state.log.start.index)) {
    return progress;
  }
  switch (response.kind) {
    case "matched":
      assert(response.index <= state.log.lastIndex, "a follower matches what its leader has");
      return matched(progress, response.index);
    case "mismatched": {
      // Ignore a mismatch for an outdated request.
      if (isStaleMismatch(progress, response.prevIndex)) return progress;
      return probeFrom(progress, firstLacking(state.log, response.hint));
    }
    default:
      return unreachable(response, "append answer");
  }
}

/**
 * The next index to probe: one past the last entry where the logs may match. If they can match only
 * before the log's start, every probe would fail, so it returns the start, which selects a
 * snapshot.
 */
function firstLacking(log: LogTerms, hint: LogPosition): LogIndex {
  const agree = lastAtMost(log, hint.index, hint.term);
  const isBeforeStart = hint.index < log.start.index || hint.term < agree.term;
  return isBeforeStart ? log.start.index : logIndex(agree.index + 1);
}

function isStaleMismatch(progress: Progress, prevIndex: LogIndex): boolean {
  // A follower that lost acknowledged entries also sends this. No probe can repair that; it halts
  // at the next heartbeat whose commit index is beyond its log.
  if (prevIndex <= progress.matchIndex) return true;
  return progress.mode === "probe" && prevIndex !== progress.nextIndex - 1;
}
