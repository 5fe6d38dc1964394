// The one runner of a node's background work. A job runs one round at a time, and each round says
// when the next is due. Whatever a round or a task throws stops only that round or task.
import { backoffMs } from "../../base/backoff.ts";
import { systemClock, type Clock, type Later } from "../../base/clock.ts";
import type { EpochMs } from "../../base/ids.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { type ServiceDeps, requireKeyring } from "./deps.ts";
import { isOnHold } from "../storage/recovery-hold.ts";
import type { WaitOptions } from "../consensus/raft-group.ts";
import type { Caller } from "./authorization/caller.ts";
import type { OperationCall } from "./operation-call.ts";
import { Rounds } from "../../base/rounds.ts";
import { isTransient } from "./transient.ts";

export interface JobDeps {
  readonly later: Later;
  /** For the times in the job's status. Default: the system's. */
  readonly clock?: Clock | undefined;
  /** Receives each unexpected error, and a `RefusedError` that has lasted for five minutes. */
  readonly onJobError: (error: unknown, job: string) => void;
  /** The node's list of jobs, which the job joins. */
  readonly jobs?: BackgroundJob[] | undefined;
}

/** For a job that calls the services as the node itself. */
export interface ServiceJobDeps extends JobDeps {
  readonly services: ServiceDeps;
  readonly caller: (options: WaitOptions) => Caller;
}

/** One call of a job. Its `keyring` throws `node_locked` while the node is sealed. */
export function jobCall(
  { services: deps, caller }: Pick<ServiceJobDeps, "services" | "caller">,
  timeoutMs = 10_000,
): OperationCall {
  return {
    deps,
    caller: caller({ deadlineMs: deps.clock.monotonicMs() + timeoutMs }),
    get keyring() {
      return requireKeyring(deps.keys);
    },
  };
}

export interface JobConditions {
  readonly services: Pick<ServiceDeps, "group"> & Partial<Pick<ServiceDeps, "keys">>;
  readonly runsOn: "leader" | "every node";
  readonly needsKeys?: true;
  readonly stopsOnHold?: true;
}

export interface JobSpec {
  /** As `Status` and the metrics show it. */
  readonly name: string;
  /** Absent: it always runs. */
  readonly conditions?: JobConditions;
  /** `poll` starts a round whenever this returns another value. Cheap. Needs `conditions`. */
  readonly watches?: () => unknown;
  /** Resolves to the milliseconds until the next round. Infinity: until it is woken. */
  readonly round: () => Promise<number>;
  /** The delay after its start, or once its conditions hold. Default: `minIntervalMs`. */
  readonly firstMs?: number;
  /** The delay after a failure. It doubles up to `maxRetryMs`. Default of both: `maxIntervalMs`. */
  readonly retryMs?: number;
  readonly maxRetryMs?: number;
}

/** `idle`: the round was not allowed to work, so it is neither a success nor a failure. */
type RoundOutcome = "idle" | { readonly error: string };

export interface JobStatus {
  readonly name: string;
  readonly lastSuccessAt?: EpochMs;
  readonly lastFailureAt?: EpochMs;
  /** An error's code, never its message. */
  readonly lastError?: string;
}

/** Clocks are set and leaders change, so a job should not wait longer between rounds. */
export const maxIntervalMs = 60_000;
export const minIntervalMs = 1_000;

/** An expected error counts as a fault of the job once its rounds have failed for this long. */
const lastingMs = 300_000;
/** Outside calls have deadlines, so only a dead mount or a bug makes a round take this long. */
const hungMs = 3_600_000;
const taskRetry = { firstMs: 2_000, mostMs: 300_000 };

/** The unexpected errors that a task has had in a row. */
interface TaskFault {
  readonly count: number;
  readonly retryAtMs: number;
}

export class BackgroundJob {
  readonly #deps: JobDeps;
  readonly #spec: JobSpec;
  #status: JobStatus;
  readonly #rounds: Rounds;
  #couldRun = false;
  #watched: unknown;
  #outcome: RoundOutcome | undefined;
  #failures = 0;
  #firstFailureMs = 0;
  #hasRoundFault = false;
  #roundBegunMs: number | undefined;
  readonly #taskFaults = new Map<string, TaskFault>();

  constructor(deps: JobDeps, spec: JobSpec) {
    this.#deps = deps;
    this.#spec = spec;
    this.#status = { name: spec.name };
    this.#rounds = new Rounds(deps.later, async () =>
      this.mayGoOn() ? this.#round(spec.round) : maxIntervalMs,
    );
    deps.jobs?.push(this);
    this.runIn(spec.firstMs ?? minIntervalMs);
  }

  get status(): JobStatus {
    return this.#status;
  }

  /** What `doctor` reports. A failure that a round handles belongs to its feature's own check. */
  get trouble(): "failing" | "hung" | undefined {
    this.#forgetEndedFaults();
    if (!this.mayGoOn()) return undefined;
    if (this.#hasRoundFault || this.#taskFaults.size > 0) return "failing";
    const nowMs = this.#clock.monotonicMs();
    return nowMs - (this.#roundBegunMs ?? nowMs) >= hungMs ? "hung" : undefined;
  }

  get #clock(): Clock {
    return this.#deps.clock ?? systemClock;
  }

  /** A long round checks this between its steps. */
  mayGoOn(): boolean {
    return (
      !this.#rounds.isClosed &&
      (this.#spec.conditions === undefined || areMet(this.#spec.conditions))
    );
  }

  /** Call it when its conditions may have changed. Cheap. */
  poll(): void {
    if (this.#spec.conditions === undefined) return;
    const canRun = this.mayGoOn();
    if (canRun && !this.#couldRun) this.runIn(this.#spec.firstMs ?? minIntervalMs);
    this.#couldRun = canRun;
    const watched = canRun ? this.#spec.watches?.() : this.#watched;
    if (watched !== this.#watched) this.runIn(0);
    this.#watched = watched;
  }

  /** For a round that handles its own errors, or finds that it may not work. */
  setOutcome(outcome: RoundOutcome): void {
    this.#outcome = outcome;
  }

  /** Requests a round in `ms`. Further requests before it begins share that round. */
  wake(ms: number): void {
    this.#rounds.wake(ms);
  }

  /** Sets the time of the next round, which also waits for the end of a round in progress. */
  runIn(ms: number): void {
    this.#rounds.runIn(ms);
  }

  /** Begins a round in this turn of the event loop, unless one is in progress. */
  runNow(): void {
    this.#rounds.runNow();
  }

  /**
   * Awaits a task that runs beside the rounds, such as the pass of one sync, and never rejects.
   * After an unexpected error, the job is failing until a task of the same name succeeds.
   */
  async guard(task: string, work: Promise<unknown>): Promise<void> {
    try {
      await work;
      this.#taskFaults.delete(task);
    } catch (error) {
      this.#noteError(error);
      if (error instanceof RefusedError) return;
      this.#forgetEndedFaults();
      const count = (this.#taskFaults.get(task)?.count ?? 0) + 1;
      const retryAtMs = this.#clock.monotonicMs() + backoffMs(taskRetry, count, 1);
      this.#taskFaults.set(task, { count, retryAtMs });
      this.#deps.onJobError(error, this.#spec.name);
    }
  }

  /** Whether a task must not start yet, because it has just had an unexpected error. */
  isBackingOff(task: string): boolean {
    return this.#clock.monotonicMs() < (this.#taskFaults.get(task)?.retryAtMs ?? -Infinity);
  }

  /** Resolves when no round is in progress. None starts afterwards. */
  close(): Promise<void> {
    return this.#rounds.close();
  }

  /** Runs `work` now, as for a final report. Its errors are handled like those of a round. */
  async runOnce(work: () => Promise<unknown>): Promise<void> {
    await this.#round(() => work().then(() => 0));
  }

  async #round(round: JobSpec["round"]): Promise<number> {
    this.#roundBegunMs = this.#clock.monotonicMs();
    try {
      const nextMs = await round();
      this.#failures = 0;
      this.#hasRoundFault = false;
      return nextMs;
    } catch (error) {
      this.#noteError(error);
      const nowMs = this.#clock.monotonicMs();
      if (this.#failures === 0) this.#firstFailureMs = nowMs;
      const isLasting = !isTransient(error) && nowMs - this.#firstFailureMs >= lastingMs;
      this.#hasRoundFault = isLasting || !(error instanceof RefusedError);
      if (this.#hasRoundFault) this.#deps.onJobError(error, this.#spec.name);
      this.#failures += 1;
      return Math.min(
        (this.#spec.retryMs ?? maxIntervalMs) * 2 ** (this.#failures - 1),
        this.#spec.maxRetryMs ?? maxIntervalMs,
      );
    } finally {
      this.#roundBegunMs = undefined;
      this.#recordOutcome();
    }
  }

  #noteError(error: unknown): void {
    const code = error instanceof RefusedError ? error.refusal.code : "internal_error";
    // Every node is sealed for a moment when it starts.
    this.#outcome = code === "node_locked" ? "idle" : { error: code };
  }

  /** Forgets a task whose retry was due two minutes ago. It has ended, or runs without an error. */
  #forgetEndedFaults(): void {
    const beforeMs = this.#clock.monotonicMs() - 2 * maxIntervalMs;
    for (const [task, { retryAtMs }] of this.#taskFaults) {
      if (retryAtMs < beforeMs) this.#taskFaults.delete(task);
    }
  }

  #recordOutcome(): void {
    const outcome = this.#outcome;
    const now = this.#clock.now();
    this.#outcome = undefined;
    if (outcome === "idle") return;
    const last = outcome
      ? { lastFailureAt: now, lastError: outcome.error }
      : { lastSuccessAt: now };
    this.#status = { ...this.#status, ...last };
  }
}

function areMet({
  services: { group, keys },
  runsOn,
  needsKeys,
  stopsOnHold,
}: JobConditions): boolean {
  return (
    (runsOn === "every node" || group.leadership().kind === "leader") &&
    (needsKeys === undefined || keys?.keyring() !== undefined) &&
    (stopsOnHold === undefined || !isOnHold(group.view))
  );
}

/** The conditions of most jobs. */
export function onLeader(services: JobConditions["services"]): JobConditions {
  return { services, runsOn: "leader", stopsOnHold: true };
}
