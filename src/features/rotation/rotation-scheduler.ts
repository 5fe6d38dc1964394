// The leader's background job that starts due rotations and resumes those in progress. It reads
// them from an index in the replicated state, ordered by due time, so a new leader continues where
// the last one stopped, and secrets that are not due cost nothing.
import type { IndexPlace } from "../../core/machine/state-view.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import { rotationDueAt } from "../../core/secrets/rotation.ts";
import { countRotations, type RotationCounts } from "./operations/rotation-counts.ts";
import type { CheckOutcome } from "./check-rotation.ts";
import { ObjectionSurvey, rejudgeMs, subjectOfOwner } from "./objection-survey.ts";
import { findReasonToWait, type Evidence } from "./objections.ts";
import { ownCall, runRotation, type RotationHost } from "./run-rotation.ts";
import type { Objection } from "./shared/objections.ts";
import { standbysOf } from "./standbys.ts";
import { askTarget } from "./target-findings.ts";
import { isPostponed, LoginChecks } from "./login-checks.ts";
import { targetPlace, Turns, maxTurns, type TargetPlace } from "./turns.ts";
import { BackgroundJob, type JobDeps } from "../../core/services/background-job.ts";
import { isOnHold } from "../../core/storage/recovery-hold.ts";
import { waitsForAllObjections } from "./subject.ts";
import { hourMs } from "../../core/secrets/rotation-window.ts";

export type RotationSchedulerDeps = RotationHost & JobDeps;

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

/** Says why a due rotation waits. */
export interface Wait {
  readonly objection: Objection;
  readonly waitMs: number;
  /** The rotation is judged again at this time, or once its record has another revision. */
  readonly againMs: number;
  readonly revision: number | undefined;
}

export class RotationScheduler {
  readonly #deps: RotationSchedulerDeps;
  readonly #turns = new Turns();
  /** Targets of waiting secrets, by name. Cached so that a scan need not decrypt them again. */
  readonly #places = new Map<string, TargetPlace>();

  readonly #waiting = new Map<string, Wait>();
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
  readonly #survey: ObjectionSurvey;
  readonly logins: LoginChecks;

  constructor(deps: RotationSchedulerDeps) {
    this.#deps = deps;
    // `poll` wakes the job. It counts rotations even while it may not start any.
    const pace = { firstMs: 0, retryMs: restMs, maxRetryMs: restMs };
    this.#job = new BackgroundJob(deps, { name: "rotation", round: () => this.#round(), ...pace });
    this.logins = new LoginChecks(deps);
    this.#survey = new ObjectionSurvey(deps, () => {
      this.#job.runIn(0);
    });
  }

  /** Called whenever an entry was applied or leadership may have changed. Cheap. */
  poll(): void {
    const { group } = this.#deps.services;
    this.logins.poll();
    this.#survey.poll();
    const isLeading = group.leadership().kind === "leader";
    if (!isLeading) {
      this.#office?.abort();
      this.#office = undefined;
      this.#places.clear();
      this.#waiting.clear();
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

  /** The due rotations that wait for an objection, by the secret's name. */
  get waiting(): ReadonlyMap<string, Wait> {
    const { group } = this.#deps.services;
    for (const name of this.#waiting.keys()) {
      const secret = group.view.secret(name, "once");
      const isDue =
        secret && !isReplica(secret) && (rotationDueAt(secret) ?? Infinity) <= group.stateTime();
      if (!isDue || secret.deletion !== undefined) this.#waiting.delete(name);
    }
    return this.#waiting;
  }

  /** The objections that the next rotations will meet, by the secret's name. */
  get forecasts(): ObjectionSurvey["forecasts"] {
    return this.#survey.forecasts;
  }

  /** Is true while the search for those objections fails, for the region or for some login. */
  get hasFailedSearch(): boolean {
    return this.#survey.hasFailedSearch;
  }

  noteCheck(outcome: CheckOutcome): void {
    this.#survey.noteCheck(outcome);
  }

  /** Resolves when no attempt is in progress any more. */
  async close(): Promise<void> {
    const closing = Promise.all([this.#job.close(), this.logins.close(), this.#survey.close()]);
    this.#office?.abort();
    await closing;
    await this.#turns.allEnded();
  }

  async #round(): Promise<number> {
    const signal = this.#office?.signal;
    if (signal === undefined || signal.aborted) return this.#idle(Infinity);
    await this.#count();
    const nextMs = await this.#beginDue(signal);
    return this.waiting.size > 0 ? Math.min(nextMs, restMs) : nextMs;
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
    const { view } = this.#deps.services.group;
    const secret = view.secret(name);
    if (secret === undefined || isPostponed(view, secret) || this.#job.isBackingOff(name)) return;
    if (this.#mustJudge(secret) && !this.#canJudgeNow(secret)) return;
    const place = this.#places.get(name) ?? targetPlace(ownCall(this.#deps), secret);
    if (place === undefined || this.#turns.hasOneFor(place)) this.#begin(secret, place, signal);
    else this.#places.set(name, place);
  }

  /**
   * Returns whether the next attempt must be judged first. None is once the target may have the new
   * value. A run that a caller requested is judged only if a new leader has inherited it, because a
   * standby may have taken over in between.
   */
  #mustJudge({ rotation }: SecretRecord): boolean {
    const { state, purpose, toldAt, isScheduled, at = 0 } = rotation?.run ?? {};
    if (state !== "running") return true;
    return purpose === "rotation" && !toldAt && (isScheduled === true || at < this.#leaderSince);
  }

  /**
   * Returns false while the last objection is fresh, a standby is silent, or no pass of the survey
   * covers the password. Such a rotation takes no turn.
   */
  #canJudgeNow(secret: SecretRecord): boolean {
    const { clock, group } = this.#deps.services;
    const { name, rotation } = secret;
    const nowMs = clock.monotonicMs();
    const wait = this.#waiting.get(name);
    if (wait && wait.againMs > nowMs && wait.revision === rotation?.revision) return false;
    const standbys = standbysOf(group.view, secret);
    const region = standbys.find((each) => (this.#silent.get(each) ?? 0) > nowMs);
    if (region !== undefined) {
      this.#noteWait(secret, { code: "standby_silent", region }, 0);
      return false;
    }
    if (!isHeldByAll(secret) || !group.view.isIndexComplete()) return true;
    this.#survey.requestPass();
    return this.#survey.covers(secret);
  }

  #noteWait({ name, rotation }: SecretRecord, objection: Objection, waitMs: number): void {
    const againMs = this.#deps.services.clock.monotonicMs() + waitMs;
    this.#waiting.set(name, { objection, waitMs, againMs, revision: rotation?.revision });
  }

  /** Resolves with the milliseconds until the next scan. */
  async #run(secret: SecretRecord, signal: AbortSignal): Promise<number> {
    const { name, arn } = secret;
    const objection = this.#mustJudge(secret) ? await this.#judge(secret, signal) : undefined;
    if (objection === undefined) {
      this.#waiting.delete(name);
      await runRotation(this.#deps, { name, arn }, signal);
      return 0;
    }
    const { code, region } = objection;
    this.#noteWait(secret, objection, this.#chooseWaitMs(name, objection));
    if (code === "taken_over") return restMs;
    if (region) this.#silent.set(region, this.#deps.services.clock.monotonicMs() + restMs);
    return 0;
  }

  #chooseWaitMs(name: string, { code, region }: Objection): number {
    // Asking a region costs little, and its response may change at any moment.
    if (region !== undefined) return 0;
    const usualMs = rejudgeMs(this.#waiting.size);
    if (code !== "unusable_address") return usualMs;
    // Each judgement is then a failed login, and many of those could lock the account.
    const lastMs = this.#waiting.get(name)?.waitMs ?? 0;
    return Math.max(usualMs, Math.min(2 * lastMs, hourMs));
  }

  async #judge(secret: SecretRecord, signal: AbortSignal): Promise<Objection | undefined> {
    const { rotation } = secret;
    const checkTarget = () => askTarget(this.#deps, secret, signal);
    const waitsForAll = isHeldByAll(secret);
    const judge = (checks: Pick<Evidence, "checkTarget">) =>
      findReasonToWait(
        { ...subjectOfOwner(this.#deps, secret), waitsForAll },
        {
          functionArn: rotation?.functionArn,
          candidates: this.#survey.candidatesFor(secret),
          ...checks,
        },
      );
    if (!waitsForAll) return judge({});
    // A rotation that already waits repeats the cheap searches first. Only if they find nothing
    // does it read the latest writes, and log in to the database.
    const known = this.#waiting.has(secret.name) ? await judge({}) : undefined;
    if (known !== undefined) return known;
    if (this.#deps.services.group.view.isIndexComplete()) await this.#survey.catchUp();
    return judge({ checkTarget });
  }

  #begin(secret: SecretRecord, place: TargetPlace | undefined, signal: AbortSignal): void {
    const { name } = secret;
    let nextCheckMs = restMs;
    const attempt = this.#run(secret, signal).then((ms) => (nextCheckMs = ms));
    const run = this.#job.guard(name, attempt).then(() => {
      this.#turns.end(name);
      this.#job.runIn(nextCheckMs);
    });
    this.#places.delete(name);
    this.#turns.begin(name, { place, ended: run });
  }
}

/** A run that a caller requested waits only where 0.7.0 did, also for a login of this release. */
function isHeldByAll(secret: SecretRecord): boolean {
  const run = secret.rotation?.run;
  const isRequested = run?.state === "running" && run.isScheduled !== true;
  return waitsForAllObjections(secret) && !isRequested;
}
