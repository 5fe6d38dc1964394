// How late the node's event loop is: every request waits for as long. Reading it resets nothing,
// so any number of scrapers see the same.
import { createHistogram } from "node:perf_hooks";
import type { Figure, Sample } from "../../observability/node-metrics.ts";

const resolutionMs = 10;
const quantiles = [0.5, 0.99, 0.999, 1] as const;

/** Samples from now until the process ends. `onSample` is given each delay in milliseconds. */
export function eventLoopDelay(onSample: (ms: number) => void, windowMs = 60_000): Figure {
  // Both get every sample, and they are emptied in turn: the older covers one to two windows.
  let [older, newer] = [createHistogram(), createHistogram()];
  let sampledAt = performance.now();
  let swappedAt = sampledAt;
  setInterval(() => {
    const now = performance.now();
    const lateMs = Math.max(now - sampledAt - resolutionMs, 0);
    sampledAt = now;
    if (now - swappedAt >= windowMs) {
      swappedAt = now;
      older.reset();
      [older, newer] = [newer, older];
    }
    // In microseconds; a histogram takes positive integers only.
    const value = Math.max(Math.round(lateMs * 1_000), 1);
    older.record(value);
    newer.record(value);
    onSample(lateMs);
  }, resolutionMs).unref();
  return {
    name: "holdfast_event_loop_delay_seconds",
    help: "How late the event loop was, by quantile, over the last one to two minutes.",
    kind: "gauge",
    labels: ["quantile"],
    read: () =>
      quantiles.map((quantile): Sample => [
        { quantile: String(quantile) },
        older.percentile(quantile * 100) / 1e6,
      ]),
  };
}
