// The leader's background job that looks for objections before rotations are due.
//
// Once an hour, it makes one pass over the region for all scheduled logins (copy-candidates.ts),
// and judges each login with the permissions of its owner. That serves two purposes:
//
// - `doctor` warns of a copy while there is still time to remove it. For a login that an earlier
//   release set up, this warning is the only safeguard.
// - A due rotation needs no pass of its own. It reads only the secrets that were written since.
//
// If a caller's `rotation check` disagrees with what `doctor` would say, that login is judged again
// within a second. The caller's findings are never copied, because they may come from secrets that
// the owner may not read.
import { RefusedError } from "../../contract/errors/errors.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import { hourMs } from "../../core/secrets/rotation-window.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { BackgroundJob, minIntervalMs, type JobDeps } from "../../core/services/background-job.ts";
import { listIndexed } from "../../core/services/walk-secrets.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import type { CheckOutcome } from "./check-rotation.ts";
import { CopyCandidates } from "./copy-candidates.ts";
import type { Finding } from "./functions/rotation-function.ts";
import { forecastObjection, isForecast } from "./objections.ts";
import { authorizedCall, ownCall, type RotationHost } from "./run-rotation.ts";
import { isOpenObjection, type Objection } from "./shared/objections.ts";
import { asOwner, waitsForAllObjections, type Subject } from "./subject.ts";
import { TargetFindings } from "./target-findings.ts";

/** `check_failed` means that the check at the target failed, which may hide an objection. */
export type Forecast = Objection | "check_failed";

const pollMs = 60_000;
/** One login may be judged for this long, which allows 20 seconds for each phase of a search. */
const judgementMs = 120_000;

/** Logins are judged again once a minute, but all of them together no more than once a second. */
export function rejudgeMs(count: number): number {
  return Math.max(pollMs, count * 1_000);
}

/** If the owner is unknown in this region, nothing may be read in their name. */
export function subjectOfOwner(host: RotationHost, login: SecretRecord): Subject {
  const call = authorizedCall(host, judgementMs);
  return {
    call: asOwner(call, login) ?? call,
    login,
    waitsForAll: waitsForAllObjections(login),
  };
}

export class ObjectionSurvey {
  /** Maps the name of each scheduled login that has an objection to the first of them. */
  readonly #forecasts = new Map<string, { objection: Forecast; revision: number | undefined }>();
  /** The logins whose last search has failed. */
  readonly #failed = new Set<string>();
  /** The logins that the next round judges, because a check disagreed with their forecast. */
  readonly #disputed = new Set<string>();
  readonly #targets: TargetFindings;
  readonly #host: RotationHost;
  readonly #job: BackgroundJob;
  readonly #onPass: () => void;
  #pass: { readonly candidates: CopyCandidates; readonly expiresMs: number } | undefined;
  #hasPassFailed = false;
  #rejudgeAtMs = 0;

  /** `onPass` is called when a pass has ended, so that the rotations which waited can start. */
  constructor(host: RotationHost & JobDeps, onPass: () => void) {
    this.#host = host;
    this.#onPass = onPass;
    this.#targets = new TargetFindings(host);
    this.#job = new BackgroundJob(host, {
      name: "objections",
      conditions: { services: host.services, runsOn: "leader", needsKeys: true, stopsOnHold: true },
      round: () => this.#round(),
      firstMs: pollMs,
    });
  }

  /** Leaves out a login that has changed, as by a repeated set-up, until it is judged again. */
  get forecasts(): ReadonlyMap<string, Forecast> {
    const { view } = this.#host.services.group;
    const current = [...this.#forecasts].filter(
      ([name, { revision }]) => view.secret(name, "once")?.rotation?.revision === revision,
    );
    return new Map(current.map(([name, { objection }]) => [name, objection]));
  }

  get hasFailedSearch(): boolean {
    return this.#hasPassFailed || this.#failed.size > 0;
  }

  noteCheck({ login, findings, hasAskedTarget }: CheckOutcome): void {
    if (!isScheduled(login) || !this.#job.mayGoOn()) return;
    const open = findings.filter(isOpenObjection).flatMap(({ objection }) => objection ?? []);
    const { name, rotation } = login;
    const forecast = this.#forecasts.get(name);
    const isWarned = forecast !== undefined && forecast.revision === rotation?.revision;
    if (open.some(isForecast) === isWarned) return;
    if (hasAskedTarget) this.#targets.forget(name);
    this.#disputed.add(name);
    this.#job.wake(minIntervalMs);
  }

  poll(): void {
    this.#job.poll();
    if (this.#job.mayGoOn()) return;
    this.#pass = undefined;
    this.#hasPassFailed = false;
    this.#forecasts.clear();
    this.#failed.clear();
  }

  close(): Promise<void> {
    this.#targets.close();
    return this.#job.close();
  }

  /** Starts a pass now, unless the latest one is less than an hour old. */
  requestPass(): void {
    if (this.#findValidPass() === undefined) this.#job.runIn(0);
  }

  /** Returns whether a pass of the last hour has searched for the login's current password. */
  covers(login: SecretRecord): boolean {
    return this.#findValidPass() !== undefined && this.candidatesFor(login) !== undefined;
  }

  /** Reads the secrets that were written since the pass, so that a new copy is found too. */
  async catchUp(): Promise<void> {
    await this.#pass?.candidates.scanChanged(ownCall(this.#host, judgementMs));
  }

  candidatesFor(login: SecretRecord): ReadonlySet<string> | undefined {
    return this.#pass?.candidates.candidatesFor(ownCall(this.#host), login);
  }

  #findValidPass(): CopyCandidates | undefined {
    const nowMs = this.#host.services.clock.monotonicMs();
    return this.#pass && nowMs < this.#pass.expiresMs ? this.#pass.candidates : undefined;
  }

  async #round(): Promise<number> {
    if (!this.#host.services.group.view.isIndexComplete()) return pollMs;
    try {
      await this.#forecast(await this.#prepare());
      this.#hasPassFailed = false;
    } catch (error) {
      this.#hasPassFailed = true;
      this.#pass = undefined;
      throw error;
    }
    return pollMs;
  }

  /** Makes a pass or brings the last one up to date, if need be. Returns the logins to judge. */
  async #prepare(): Promise<ReadonlySet<string>> {
    const { clock, group } = this.#host.services;
    const disputed = [...this.#disputed];
    this.#disputed.clear();
    const unsettled = [...this.#forecasts.keys(), ...this.#failed];
    const isUncovered = (name: string): boolean => {
      const login = group.view.secret(name, "once");
      return login !== undefined && isScheduled(login) && !this.covers(login);
    };
    if (this.#findValidPass() === undefined || disputed.some(isUncovered)) {
      return new Set([...disputed, ...unsettled, ...(await this.#makePass())]);
    }
    if (disputed.length > 0) await this.catchUp();
    const isTime = clock.monotonicMs() >= this.#rejudgeAtMs;
    return new Set([...disputed, ...(isTime ? unsettled : [])]);
  }

  /** Returns the names of the scheduled secrets. */
  async #makePass(): Promise<ReadonlySet<string>> {
    const { clock } = this.#host.services;
    const call = ownCall(this.#host, hourMs);
    const candidates = new CopyCandidates();
    const names = new Set<string>();
    let hasSetUpLogin = false;
    for await (const secret of listScheduled(call.deps.group.view)) {
      candidates.addLogin(call, secret);
      names.add(secret.name);
      hasSetUpLogin ||= waitsForAllObjections(secret);
    }
    await candidates.scan(call, () => this.#job.mayGoOn());
    if (!this.#job.mayGoOn()) return new Set();
    // An empty pass expires after a minute, so that the region's first login is searched soon.
    const validMs = !candidates.isEmpty || hasSetUpLogin ? hourMs : pollMs;
    this.#pass = { candidates, expiresMs: clock.monotonicMs() + validMs };
    this.#targets.keepOnly(names);
    this.#onPass();
    return names;
  }

  async #forecast(names: ReadonlySet<string>): Promise<void> {
    if (names.size === 0) return;
    const { clock } = this.#host.services;
    const slices = new WorkSlices(clock, Infinity);
    for (const name of names) {
      if (slices.isOver()) await slices.rest();
      if (!this.#job.mayGoOn()) return;
      // Targets that do not respond must not delay the next pass, for which due rotations wait.
      if (this.#findValidPass() === undefined) {
        this.#failed.add(name);
        continue;
      }
      try {
        await this.#judge(name);
        this.#failed.delete(name);
      } catch (error) {
        // One login's failure must not leave the others unjudged. Corruption still stops the node.
        if (!(error instanceof RefusedError)) throw error;
        this.#failed.add(name);
      }
    }
    this.#rejudgeAtMs = clock.monotonicMs() + rejudgeMs(this.#forecasts.size + this.#failed.size);
  }

  async #judge(name: string): Promise<void> {
    const login = this.#host.services.group.view.secret(name, "once");
    const candidates = login && isScheduled(login) ? this.candidatesFor(login) : undefined;
    let atTarget: readonly Finding[] = [];
    const found =
      login &&
      candidates &&
      (await forecastObjection(subjectOfOwner(this.#host, login), {
        functionArn: login.rotation?.functionArn,
        candidates,
        checkTarget: async () => (atTarget = await this.#targets.get(login)),
      }));
    const hasFailed = atTarget.some((each) => each.objection === undefined);
    const objection = found ?? (hasFailed ? "check_failed" : undefined);
    if (objection) this.#forecasts.set(name, { objection, revision: login?.rotation?.revision });
    else this.#forecasts.delete(name);
  }
}

function isScheduled(secret: SecretRecord): boolean {
  return secret.rotation?.isEnabled === true && secret.deletion === undefined && !isReplica(secret);
}

/** Yields the secrets that this region rotates on a schedule, the next due first. */
export async function* listScheduled(view: QueryView): AsyncGenerator<SecretRecord> {
  for await (const secret of listIndexed(view, "rotation")) if (isScheduled(secret)) yield secret;
}
