// Shorthands for the metrics that are read from the current state at each scrape.
import type { Sample, Metric } from "./node-metrics.ts";

export function only(value: number): readonly Sample[] {
  return [[{}, value]];
}

export function gauge(
  name: string,
  help: string,
  how: (() => number) | Pick<Metric, "labels" | "read">,
): Metric {
  const read = typeof how === "function" ? { read: () => only(how()) } : how;
  return { name, help, kind: "gauge", ...read };
}

export function counter(name: string, help: string, read: Metric["read"]): Metric {
  return { name, help, kind: "counter", read };
}
