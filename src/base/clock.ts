// The only source of time. All other code is given a `Clock`, so that tests and the simulator can
// control time.
import { performance } from "node:perf_hooks";
import { epochMs, type EpochMs } from "./ids.ts";

export interface Clock {
  /** The wall clock, for timestamps and signatures. It may jump in either direction. */
  now(): EpochMs;

  /** Monotonic milliseconds since an arbitrary origin, for delays and deadlines. */
  monotonicMs(): number;
}

export const systemClock: Clock = {
  now: () => epochMs(Date.now()),
  monotonicMs: () => performance.now(),
};

/** A monotonic clock that all processes on this machine share, for requests between them. */
export function sharedMonotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/** Calls `callback` after `ms` milliseconds. Returns a function that cancels the timer. */
export type Later = (ms: number, callback: () => void) => () => void;

/** The timer of the system clock. */
export function later(ms: number, callback: () => void): () => void {
  const timer = setTimeout(callback, ms);
  return () => {
    clearTimeout(timer);
  };
}
