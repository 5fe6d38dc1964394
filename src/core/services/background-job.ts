// The one runner of a node's background work. A job runs one round at a time, and each round says
// when the next is due.
import { systemClock, type Clock, type Later } from "../../base/clock.ts";
import type { EpochMs } from "../../base/ids.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { type ServiceDeps, requireKeyring } from "./deps.ts";
import { isOnHold } from "../storage/recovery-hold.ts";
import type { WaitOptions } from "../consensus/raft-group.ts";
import type { Caller } from "./authorization/caller.ts";
import type { OperationCall } from "./operation-call.ts";
import { Rounds } from "../../base/rounds.ts";

export interface JobDeps {
  readonly later: Later;
  /** For the times in the job's status. Default: the system's. */
  readonly clock?: Clock | undefined;
  /** Called for an error of a round, unless it is a `RefusedError`. */
  readonly onFatal: (error: unknown) => void;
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

export class BackgroundJob {
  readonly #deps: JobDeps;
  readonly #spec: JobSpec;
  #status: JobStatus;
  readonly #rounds: Rounds;
  #couldRun = false;
  #watched: unknown;
  #outcome: RoundOutcome | undefined;
  #failures = 0;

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

  /** Resolves when no round is in progress. None starts afterwards. */
  close(): Promise<void> {
    return this.#rounds.close();
  }

  /** Runs `work` now, as for a final report. Its errors are handled like those of a round. */
  async runOnce(work: () => Promise<unknown>): Promise<void> {
    await this.#round(() => work().then(() => 0));
  }

  async #round(round: JobSpec["round"]): Promise<number> {
    try {
      const nextMs = await round();
      this.#failures = 0;
      return nextMs;
    } catch (error) {
      const code = error instanceof RefusedError ? error.refusal.code : "internal_error";
      // Every node is sealed for a moment when it starts.
      this.#outcome = code === "node_locked" ? "idle" : { error: code };
      if (!(error instanceof RefusedError)) this.#deps.onFatal(error);
      this.#failures += 1;
      return Math.min(
        (this.#spec.retryMs ?? maxIntervalMs) * 2 ** (this.#failures - 1),
        this.#spec.maxRetryMs ?? maxIntervalMs,
      );
    } finally {
      this.#recordOutcome();
    }
  }

  #recordOutcome(): void {
    const [outcome, now] = [this.#outcome, (this.#deps.clock ?? systemClock).now()];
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
