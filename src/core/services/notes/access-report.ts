// Periodically reports reads, calls or uses of credentials to the leader. No request waits for it,
// and a failed report is repeated later.
import type { Clock } from "../../../base/clock.ts";
import type { RaftGroup, WaitOptions } from "../../consensus/raft-group.ts";
import { BackgroundJob, type JobDeps } from "../background-job.ts";
import type { ServiceDeps } from "../deps.ts";
import type { AccessNotes } from "./access-notes.ts";
import type { CallCounts } from "./call-counts.ts";

export interface AccessReportDeps<Batch> extends JobDeps {
  readonly notes: {
    /** The oldest notes, up to a limit. They stay buffered until `settle`. */
    batch(limit: number): Batch | undefined;
    settle(batch: Batch): void;
    postpone?(): boolean;
  };
  /** Sends a batch to the leader. Throws `RefusedError`. */
  readonly send: (batch: Batch, options: WaitOptions) => Promise<unknown>;
  readonly group: Pick<RaftGroup, "readBarrier">;
  readonly clock: Clock;
  /** A whole number in `[0, below)`. */
  readonly below: (below: number) => number;
}

/** Between two reports, plus up to as much jitter, so that nodes do not report together. */
const restMs = { least: 3_000, spread: 4_000 } as const;
/** An entry is applied in one step on every node, and a full one takes up to 100 ms. */
const notesAtOnce = 100;
/** For one batch. */
const timeoutMs = 2_000;
/** For the final flush, which shutdown waits for. */
const lastTimeoutMs = 1_000;

export class AccessReport<Batch> {
  readonly #deps: AccessReportDeps<Batch>;
  readonly #job: BackgroundJob;

  constructor(deps: AccessReportDeps<Batch>, name = "reports") {
    const { below, clock, notes } = deps;
    const nextMs = (): number => restMs.least + below(restMs.spread);
    const soon = (): WaitOptions | undefined =>
      this.#job.mayGoOn() ? { deadlineMs: clock.monotonicMs() + timeoutMs } : undefined;
    const round = async (): Promise<number> => {
      if (notes.postpone?.() !== true) await this.#reportAll(soon);
      return nextMs();
    };
    const firstMs = nextMs();
    this.#deps = deps;
    this.#job = new BackgroundJob(deps, {
      name,
      round,
      firstMs,
      retryMs: firstMs,
      maxRetryMs: firstMs,
    });
  }

  /** Reports the remaining notes, if there is a leader. Later notes are lost. */
  async close(): Promise<void> {
    await this.#job.close();
    const deadlineMs = this.#deps.clock.monotonicMs() + lastTimeoutMs;
    await this.#job.runOnce(() => this.#reportAll(() => ({ deadlineMs })));
  }

  /** `options` for the next batch; undefined to stop. After an error, the notes stay buffered. */
  async #reportAll(options: () => WaitOptions | undefined): Promise<void> {
    const { notes, send, group } = this.#deps;
    for (;;) {
      const batch = notes.batch(notesAtOnce);
      const wait = options();
      if (batch === undefined || wait === undefined) return;
      await send(batch, wait);
      // After the barrier, this node's state has the dates, so the buffered copies can be dropped.
      await group.readBarrier(wait);
      notes.settle(batch);
    }
  }
}

/** A node's services, with the buffers that it reports from. */
export interface ServicesWithUsage extends ServiceDeps {
  readonly accessNotes: AccessNotes;
  readonly callCounts: CallCounts;
}
