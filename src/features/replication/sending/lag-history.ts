// The replication lag of one link over the last hour, in the leader's memory.
import type { Clock } from "../../../base/clock.ts";
import type { EpochMs } from "../../../base/ids.ts";
import type { RegionLag } from "./failed-replicas.ts";

export interface LagSample {
  readonly at: EpochMs;
  readonly behindMs: number;
  readonly pending: number;
  readonly failing: boolean;
}

const intervalMs = 10_000;
const retainedMs = 3_600_000;

export class LagHistory {
  readonly #clock: Clock;
  #entries: readonly { readonly atMs: number; readonly sample: LagSample }[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isDue(): boolean {
    return this.#clock.monotonicMs() - (this.#entries.at(-1)?.atMs ?? -Infinity) >= intervalMs;
  }

  record({ owed, behindSince }: RegionLag, { failing }: Pick<LagSample, "failing">): void {
    const at = this.#clock.now();
    const sample = { at, behindMs: Math.max(0, at - (behindSince ?? at)), pending: owed, failing };
    this.#entries = [...this.#retained(), { atMs: this.#clock.monotonicMs(), sample }];
  }

  /** Oldest first. */
  samples(): readonly LagSample[] {
    return this.#retained().map(({ sample }) => sample);
  }

  #retained() {
    const sinceMs = this.#clock.monotonicMs() - retainedMs;
    return this.#entries.filter(({ atMs }) => atMs > sinceMs);
  }
}
