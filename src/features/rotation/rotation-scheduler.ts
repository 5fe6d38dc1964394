// The leader's background job that starts due rotations and resumes those in progress. It reads
// them from an index in the replicated state, ordered by due time, so a new leader continues where
// the last one stopped, and secrets that are not due cost nothing.
import { RefusedError } from "../../contract/errors/errors.ts";
import type { Problem } from "../../contract/health/finding.ts";
import type { IndexPlace } from "../../core/machine/state-view.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import { rotationDueAt } from "../../core/secrets/rotation.ts";
import { countRotations, type RotationCounts } from "./operations/rotation-counts.ts";
import { findReasonToWait } from "./moved-database.ts";
import { takenBackPrefix } from "./strategies/same-server.ts";
import { authorizedCall, ownCall, runRotation, type RotationHost } from "./run-rotation.ts";
import { askStandbys, standbysOf, type PossibleTakeover } from "./standbys.ts";
import { isPostponed, LoginChecks } from "./login-checks.ts";
import { targetPlace, Turns, maxTurns, type TargetPlace } from "./turns.ts";
import { BackgroundJob, type JobDeps } from "../../core/services/background-job.ts";
import { isOnHold } from "../../core/storage/recovery-hold.ts";

export interface RotationSchedulerDeps extends RotationHost {
  /** Called when an attempt throws anything other than `RefusedError`. */
  readonly onFatal: (error: unknown) => void;
}

/** Maximum time between scans, because clocks can be adjusted and leaders change. */
const pollMs = 60_000;
/** Delay after a failed scan, or after an attempt whose outcome could not be committed. */
const restMs = 5_000;
/** Minimum time between two counts of the rotations. */
const countMs = 10_000;
/** Leaves room for the rotations in progress, which are also due and sort first. */
const pageLimit = 2 * maxTurns + 1;
/** Per scan. Many secrets may wait for one server, so the next scan resumes after them. */
const maxPages = 12;
const goOnMs = 1_000;

/** Why a due rotation waits for its environment, and when that is read again. */
interface Hold {
  readonly problem: Problem;
  readonly againMs: number;
}

export class RotationScheduler {
  readonly #deps: RotationSchedulerDeps;
  readonly #turns = new Turns();
  /** Targets of waiting secrets, by name. Cached so that a scan need not decrypt them again. */
  readonly #places = new Map<string, TargetPlace>();

  readonly #waiting = new Map<string, PossibleTakeover>();
  readonly #held = new Map<string, Hold>();
  /** When to ask each region again that did not respond. */
  readonly #silent = new Map<string, number>();
  #leaderSince = 0;

  /** Aborted when this node loses leadership or closes. */
  #office: AbortController | undefined;
  #seenRevision = -1;
  /** Where the next scan resumes. If undefined, it starts at the earliest due time. */
  #goOnAfter: IndexPlace | undefined;
  #counted: { readonly atMs: number; readonly counts: RotationCounts } | undefined;
  readonly #job: BackgroundJob;
  readonly logins: LoginChecks;

  constructor(deps: RotationSchedulerDeps & Pick<JobDeps, "jobs">) {
    this.#deps = deps;
    // `poll` wakes the job. It counts rotations even while it may not start any.
    const pace = { firstMs: 0, retryMs: restMs, maxRetryMs: restMs };
    this.#job = new BackgroundJob(deps, { name: "rotation", round: () => this.#round(), ...pace });
    this.logins = new LoginChecks(deps);
  }

  /** Called whenever an entry was applied or leadership may have changed. Cheap. */
  poll(): void {
    const { group } = this.#deps.services;
    this.logins.poll();
    const isLeading = group.leadership().kind === "leader";
    if (!isLeading) {
      this.#office?.abort();
      this.#office = undefined;
      this.#places.clear();
      this.#waiting.clear();
      this.#held.clear();
      this.#goOnAfter = undefined;
      return;
    }
    // Every change to a rotation writes a record, and so advances this revision.
    const revision = group.view.counters().recordRevision ?? 0;
    if (this.#office !== undefined && revision === this.#seenRevision) return;
    if (this.#office === undefined) this.#leaderSince = group.stateTime();
    this.#office ??= new AbortController();
    this.#seenRevision = revision;
    this.#job.runIn(0);
  }

  /** The counts from a recent scan. Undefined unless this node is the leader. */
  get counts(): RotationCounts | undefined {
    return this.#office === undefined ? undefined : this.#counted?.counts;
  }

  /** The due rotations that wait for another region, by the secret's name. */
  get waiting(): ReadonlyMap<string, PossibleTakeover> {
    return this.#stillDue(this.#waiting);
  }

  /** The due rotations whose database may have moved, by the secret's name. */
  get held(): ReadonlyMap<string, Hold> {
    return this.#stillDue(this.#held);
  }

  #stillDue<Cause>(causes: Map<string, Cause>): ReadonlyMap<string, Cause> {
    const { group } = this.#deps.services;
    for (const name of causes.keys()) {
      const secret = group.view.secret(name, "once");
      const isDue =
        secret && !isReplica(secret) && (rotationDueAt(secret) ?? Infinity) <= group.stateTime();
      if (!isDue || secret.deletion !== undefined) causes.delete(name);
    }
    return causes;
  }

  /** Resolves when no attempt is in progress any more. */
  async close(): Promise<void> {
    const closing = Promise.all([this.#job.close(), this.logins.close()]);
    this.#office?.abort();
    await closing;
    await this.#turns.allEnded();
  }

  async #round(): Promise<number> {
    const signal = this.#office?.signal;
    if (signal === undefined || signal.aborted) return this.#idle(Infinity);
    await this.#count();
    const nextMs = await this.#beginDue(signal);
    return this.waiting.size + this.held.size > 0 ? Math.min(nextMs, restMs) : nextMs;
  }

  #idle(nextMs: number): number {
    this.#job.setOutcome("idle");
    return nextMs;
  }

  async #count(): Promise<void> {
    const { services } = this.#deps;
    const atMs = services.clock.monotonicMs();
    if (this.#counted !== undefined && atMs - this.#counted.atMs < countMs) return;
    const counts = await countRotations(services.group.view, services.group.stateTime());
    this.#counted = { atMs, counts };
  }

  /** Returns the milliseconds until the next scan. */
  async #beginDue(signal: AbortSignal): Promise<number> {
    const { services } = this.#deps;
    if (services.keys.keyring() === undefined || isOnHold(services.group.view)) {
      return this.#idle(restMs);
    }
    const now = services.group.stateTime();
    let after = this.#goOnAfter;
    for (let pages = 0; pages < maxPages; pages += 1) {
      const range = { index: "rotation", prefix: "", direction: "ascending", after } as const;
      const entries = await services.group.view.indexed({ ...range, limit: pageLimit });
      for (const { term, name } of entries) {
        if (Number(term) > now) return this.#endAt(Math.min(Number(term) - now, pollMs));
        if (this.#turns.isFull) return pollMs;
        if (!this.#turns.has(name)) this.#beginInTurn(name, signal);
      }
      if (entries.length < pageLimit) return this.#endAt(pollMs);
      after = entries.at(-1);
    }
    this.#goOnAfter = after;
    return goOnMs;
  }

  /** Ends a scan that passed the last due entry. If it began midway, a full scan follows soon. */
  #endAt(nextCheckMs: number): number {
    const isWhole = this.#goOnAfter === undefined;
    this.#goOnAfter = undefined;
    return isWhole ? nextCheckMs : Math.min(nextCheckMs, goOnMs);
  }

  #beginInTurn(name: string, signal: AbortSignal): void {
    const secret = this.#deps.services.group.view.secret(name);
    if (secret === undefined || isPostponed(this.#deps.services.group.view, secret)) return;
    const nowMs = this.#deps.services.clock.monotonicMs();
    if (this.#isResting(secret, nowMs)) return;
    const standbys = this.#mustAsk(secret)
      ? standbysOf(this.#deps.services.group.view, secret)
      : [];
    const region = standbys.find((each) => (this.#silent.get(each) ?? 0) > nowMs);
    if (region !== undefined) {
      this.#waiting.set(name, { region, isPrimary: false });
      return;
    }
    const place = this.#places.get(name) ?? targetPlace(ownCall(this.#deps), secret);
    if (place === undefined || this.#turns.hasOneFor(place)) this.#begin(secret, place, signal);
    else this.#places.set(name, place);
  }

  /** A rotation that was taken back waits for a retry, because each try interrupts logins. */
  #isResting(secret: SecretRecord, nowMs: number): boolean {
    const { state, problem = "" } = secret.rotation?.run ?? {};
    if (state === "failed" && problem.startsWith(takenBackPrefix)) return true;
    return this.#mustAsk(secret) && (this.#held.get(secret.name)?.againMs ?? 0) > nowMs;
  }

  /** Not for a caller's request to this leader, nor once the target may have the new value. */
  #mustAsk({ rotation }: SecretRecord): boolean {
    const { state, purpose, toldAt, at = 0 } = rotation?.run ?? {};
    return state !== "running" || (purpose === "rotation" && !toldAt && at < this.#leaderSince);
  }

  /** Resolves with the milliseconds until the next scan. */
  async #run(secret: SecretRecord, signal: AbortSignal): Promise<number> {
    const { services } = this.#deps;
    const { name, arn } = secret;
    const problem =
      this.#mustAsk(secret) && (await findReasonToWait(authorizedCall(this.#deps), secret));
    if (problem) {
      this.#held.set(name, { problem, againMs: services.clock.monotonicMs() + pollMs });
      return 0;
    }
    this.#held.delete(name);
    const doubt = this.#mustAsk(secret) ? await askStandbys(services, secret) : undefined;
    if (doubt === undefined) {
      this.#waiting.delete(name);
      await runRotation(this.#deps, { name, arn }, signal);
      return 0;
    }
    this.#waiting.set(name, doubt);
    if (doubt.isPrimary) return restMs;
    this.#silent.set(doubt.region, services.clock.monotonicMs() + restMs);
    return 0;
  }

  #begin(secret: SecretRecord, place: TargetPlace | undefined, signal: AbortSignal): void {
    const { name } = secret;
    const ended = (nextCheckMs: number): void => {
      this.#turns.end(name);
      this.#job.runIn(nextCheckMs);
    };
    const run = this.#run(secret, signal).then(ended, (error: unknown) => {
      // A `RefusedError`, such as for lost leadership, is not fatal: the leader will retry.
      if (!(error instanceof RefusedError)) this.#deps.onFatal(error);
      ended(restMs);
    });
    this.#places.delete(name);
    this.#turns.begin(name, { place, ended: run });
  }
}
