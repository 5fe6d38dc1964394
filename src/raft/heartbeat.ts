// What a leader says when it has nothing to replicate: that it leads, what is committed, and which
// round of reads wants an answer.
import { logIndex, type NodeId } from "../base/ids.ts";
import type { StepResult } from "./effect.ts";
import type { RaftState } from "./state.ts";

/** To all followers, or to `only` some. */
export function sendHeartbeats(state: RaftState, only?: readonly NodeId[]): StepResult {
  const { role } = state;
  if (role.kind !== "leader") return { state, effects: [] };
  const asked = [...role.progress].filter(([to]) => only?.includes(to) ?? true);
  const effects = asked.map(
    ([to, progress]) =>
      ({
        kind: "send",
        to,
        message: {
          kind: "heartbeat",
          term: state.term,
          commitIndex: logIndex(Math.min(progress.matchIndex, state.commitIndex)),
          readRound: role.reads.round,
        },
      }) as const,
  );
  return { state, effects };
}
