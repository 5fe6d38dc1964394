// A node's metrics, in the Prometheus text format. No label contains the name of a secret or a
// principal, or any other caller-chosen string, so the number of series is bounded.
import { Counter, Gauge, Histogram, Registry } from "prom-client";
import { limitNames, type LimitName } from "../../contract/limit-names.ts";

/** The labels and the value of one series of a metric. */
export type Sample = readonly [labels: Readonly<Record<string, string>>, value: number];

export interface Metric {
  readonly name: string;
  readonly help: string;
  /** `counter`: never decreases during the lifetime of the process. */
  readonly kind: "gauge" | "counter";
  readonly labels?: readonly string[];
  /** Called on every scrape. */
  readonly read: () => readonly Sample[] | Promise<readonly Sample[]>;
}

export interface MetricDefinition {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly labelNames: readonly string[];
}

/** In seconds: from a disk that acknowledges from its cache to one that is about to fail. */
const syncBuckets = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10];

const lagBuckets = [1, 2, 3, 5, 7.5, 10, 15, 20, 30, 50, 75, 100, 150, 250, 500, 1_000, 10_000].map(
  (ms) => ms / 1_000,
);

/** In milliseconds: from a cached read to a call that reaches its deadline. */
const durationBuckets = [0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000, Infinity];

interface OperationCounts {
  readonly outcomes: Map<string, number>;
  /** Not cumulative, so that a request increments only one. */
  readonly buckets: Float64Array;
  sumMs: number;
}

export class NodeMetrics {
  readonly #registry = new Registry();
  /** By operation. The library's metrics would build a key from the labels for every request. */
  readonly #requests = new Map<string, OperationCounts>();
  readonly #limits: Counter;
  readonly #syncs: Histogram;
  readonly #lags: Histogram;

  constructor() {
    const registers = [this.#registry];
    this.add({
      name: "holdfast_requests_total",
      help: "API requests, by operation and outcome: ok, or the error code.",
      kind: "counter",
      labels: ["operation", "outcome"],
      read: () =>
        [...this.#requests].flatMap(([operation, { outcomes }]) =>
          Array.from(outcomes, ([outcome, count]): Sample => [{ operation, outcome }, count]),
        ),
    });
    const durations = {
      name: "holdfast_request_duration_seconds",
      help: "The time from a call's authentication to its result, forwarding and audit included.",
      type: "histogram",
      labelNames: ["operation"],
    };
    // The registry needs only `get`, which its type does not say.
    const collector = { ...durations, get: () => ({ ...durations, values: this.#durations() }) };
    this.#registry.registerMetric(collector as unknown as Histogram);
    this.#limits = new Counter({
      name: "holdfast_limits_hit_total",
      help: "The number of times that each limit was hit.",
      labelNames: ["limit"],
      registers,
    });
    this.#syncs = new Histogram({
      name: "holdfast_log_sync_seconds",
      help: "The time to write and fsync one batch of log entries and state.",
      buckets: syncBuckets,
      registers,
    });
    this.#lags = new Histogram({
      name: "holdfast_event_loop_lag_seconds",
      help: "Event loop lag, sampled every 10 ms, for quantiles over any period.",
      buckets: lagBuckets,
      registers,
    });
    // Export 0 for a limit that was never hit, so that its series exists.
    for (const limit of limitNames) this.#limits.inc({ limit }, 0);
  }

  /** A stream has no duration, nor has a request that was rejected before it became a call. */
  countRequest(operation: string, outcome: string, durationMs?: number): void {
    let counts = this.#requests.get(operation);
    if (counts === undefined) {
      counts = { outcomes: new Map(), buckets: new Float64Array(durationBuckets.length), sumMs: 0 };
      this.#requests.set(operation, counts);
    }
    counts.outcomes.set(outcome, (counts.outcomes.get(outcome) ?? 0) + 1);
    if (durationMs === undefined) return;
    let bucket = 0;
    while (durationMs > (durationBuckets[bucket] ?? Infinity)) bucket += 1;
    counts.buckets[bucket] = (counts.buckets[bucket] ?? 0) + 1;
    counts.sumMs += durationMs;
  }

  #durations(): readonly object[] {
    const sample = (suffix: string, labels: object, value: number): object => ({
      metricName: `holdfast_request_duration_seconds_${suffix}`,
      labels,
      value,
    });
    return [...this.#requests].flatMap(([operation, { buckets, sumMs }]) => {
      let count = 0;
      const cumulative = durationBuckets.map((ms, at) => {
        count += buckets[at] ?? 0;
        return sample("bucket", { operation, le: ms === Infinity ? "+Inf" : ms / 1_000 }, count);
      });
      if (count === 0) return [];
      const labels = { operation };
      return [...cumulative, sample("sum", labels, sumMs / 1_000), sample("count", labels, count)];
    });
  }

  readonly countLimit = (limit: LimitName): void => {
    this.#limits.inc({ limit });
  };

  readonly observeSync = (ms: number): void => {
    this.#syncs.observe(ms / 1_000);
  };

  readonly observeLoopLag = (ms: number): void => {
    this.#lags.observe(ms / 1_000);
  };

  add({ name, help, kind, labels = [], read }: Metric): void {
    const shared = { name, help, labelNames: [...labels], registers: [this.#registry] };
    if (kind === "gauge") {
      new Gauge({
        ...shared,
        async collect() {
          const samples = await read();
          this.reset();
          for (const [labelled, value] of samples) this.set(labelled, value);
        },
      });
    } else {
      new Counter({
        ...shared,
        async collect() {
          const samples = await read();
          this.reset();
          for (const [labelled, value] of samples) this.inc(labelled, value);
        },
      });
    }
  }

  /** Every registered metric, without collecting its values. */
  definitions(): MetricDefinition[] {
    // The library's type omits `labelNames`, and declares `type` as a numeric enum.
    return this.#registry.getMetricsAsArray() as unknown as MetricDefinition[];
  }

  /** The body and content type of the response to `GET /metrics`. */
  async page(): Promise<{ readonly text: string; readonly contentType: string }> {
    return { text: await this.#registry.metrics(), contentType: this.#registry.contentType };
  }
}
