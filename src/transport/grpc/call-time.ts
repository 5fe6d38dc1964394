// How long a caller waits: until its deadline, on the clock that deadlines are kept by, or until it
// hangs up.
import type { Deadline } from "@grpc/grpc-js";
import { CallEnd, type EndSignal } from "../../base/call-end.ts";
import type { Clock } from "../../base/clock.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { DeadlineLimit } from "../../observability/limit-names.ts";
import type { Caller } from "../../services/authorization/caller.ts";

// Every wait has an end: a caller who names none gets the first, and nobody more than the second.
const unnamedMs = 10_000;
const mostMs = 30_000;

/** What both kinds of calls have of grpc-js. */
export interface TimedCall {
  readonly cancelled: boolean;
  getDeadline(): Deadline;
  /** Also when the deadline has passed, and when the call is over. */
  once(event: "cancelled", listener: () => void): unknown;
}

export interface CallTime {
  readonly deadline: Deadline;
  /** Aborts when the call is over, however it ended. */
  readonly signal: EndSignal;
}

export function timeOf(call: TimedCall): CallTime {
  const signal = new CallEnd();
  const end = (): void => {
    signal.abort();
  };
  if (call.cancelled) end();
  else call.once("cancelled", end);
  return { deadline: call.getDeadline(), signal };
}

/** Refuses `timed_out` when the caller waits no more: its request may have come late. */
export function callerTime(
  { deadline, signal }: CallTime,
  clock: Clock,
): Required<Pick<Caller, "deadlineMs" | "signal">> {
  const nowMs = clock.monotonicMs();
  const deadlineMs = nowMs + Math.min(leftMs(deadline, clock), mostMs);
  if (signal.aborted || deadlineMs <= nowMs) throw refuseCall("timed_out", {});
  return { deadlineMs, signal };
}

/** A timer, kept by another clock, may end a call so much before its deadline. */
const earlyMs = 50;

/** What has ended a call whose time is over. */
export function endingOf(deadline: Deadline, clock: Pick<Clock, "now">): DeadlineLimit {
  const end = typeof deadline === "number" ? deadline : deadline.getTime();
  if (!Number.isFinite(end)) return "unnamed_deadline";
  return end - clock.now() > earlyMs ? "longest_deadline" : "deadline";
}

/** gRPC keeps deadlines by the wall clock. */
function leftMs(deadline: Deadline, clock: Clock): number {
  const end = typeof deadline === "number" ? deadline : deadline.getTime();
  return Number.isFinite(end) ? end - clock.now() : unnamedMs;
}
