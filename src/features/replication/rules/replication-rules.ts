// The leader's background work for each other region: apply the replication rules, and keep an
// assessment of readiness current for the metrics and for that region's failover. Both are driven
// by the rounds of the region's link, so they run only where and when replication does.
import { defaultMaxLagSeconds } from "../../../contract/limits.ts";
import type { KnownRegion, ReportedFinding } from "../../../generated/record-types.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { isLinkError } from "../region-wire.ts";
import type { RegionLinksDeps } from "../sending/region-links.ts";
import { RuleApplier } from "./apply-rules.ts";
import { boundedFindings } from "./findings.ts";
import { assessReadiness, reportFindings, type Readiness } from "./readiness.ts";
import { BackgroundJob, jobCall, type JobDeps } from "../../../core/services/background-job.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";

export interface ReplicationRulesDeps
  extends Omit<RegionLinksDeps, "onRound" | "fetchLatest">, Pick<JobDeps, "jobs"> {
  /** The last error of the link to a region. */
  readonly troubleWith: (region: string) => string | undefined;
  /** The time of the last contact with a region. */
  readonly heardAt?: (region: string) => number | undefined;
  /** The replicas there that receive no updates, by the last comparison. */
  readonly strandedIn?: (region: string) => readonly string[];
}

const callTimeoutMs = 30_000;
/** The delay of a run, so that changes made meanwhile share one Raft entry. */
const restMs = 100;
/**
 * An assessment reads every secret, so the interval grows with their number to keep it near 1% of a
 * core. It repeats after `idleMs` without local changes too, as the other region may change.
 */
const assessmentInterval = { changedMs: 250, idleMs: 10_000, perSecretMs: 3 };

interface Assessment {
  readonly readiness: Readiness;
  readonly atMs: number;
  /** A token that changes whenever this region's state or the link's health does. */
  readonly state: string;
}

interface Target {
  readonly applier: RuleApplier;
  readonly jobs: readonly BackgroundJob[];
  assessment: Assessment | undefined;
}

export class ReplicationRules {
  readonly #deps: ReplicationRulesDeps;
  readonly #targets = new Map<string, Target>();
  readonly #assessedBy = new Map<string, Pick<Readiness, "findings"> & { atMs: number }>();
  readonly #closing = new AbortController();

  constructor(deps: ReplicationRulesDeps) {
    this.#deps = deps;
  }

  /** Called with each round of the link to `region`. Cheap. */
  poll(region: string): void {
    if (this.#closing.signal.aborted) return;
    for (const job of this.#targetFor(region).jobs) job.wake(restMs);
  }

  /** Has the rules applied to secrets that have changed without an event. */
  visitSoon(names: readonly string[]): void {
    for (const { applier } of this.#targets.values()) applier.visitSoon(names);
  }

  /** This node's last assessment, if it has made one. */
  lastAssessment(region: string): Readiness | undefined {
    return this.#targets.get(region)?.assessment?.readiness;
  }

  /**
   * The last assessment with its age, unless the background job should have replaced it by now,
   * as after a time without leadership.
   */
  recentAssessment(region: string): (Readiness & { readonly ageSeconds: number }) | undefined {
    const last = this.#targets.get(region)?.assessment;
    if (last === undefined || !this.#isRecent(last.atMs)) return undefined;
    const ageMs = this.#deps.service.services.clock.monotonicMs() - last.atMs;
    return { ...last.readiness, ageSeconds: Math.floor(ageMs / 1_000) };
  }

  noteAssessed(from: string, findings: readonly ReportedFinding[]): void {
    const atMs = this.#deps.service.services.clock.monotonicMs();
    this.#assessedBy.set(from, { findings: boundedFindings(findings), atMs });
  }

  forgetAssessed(from: string): void {
    this.#assessedBy.delete(from);
  }

  /** What this region lacks to take over from `from`, if that one is in contact and has said so. */
  ownFindings(from: string): readonly ReportedFinding[] | undefined {
    const last = this.#assessedBy.get(from);
    const isInContact = this.#deps.troubleWith(from) === undefined;
    return last && isInContact && this.#isRecent(last.atMs) ? last.findings : undefined;
  }

  /** Assesses readiness now. With the default lag limit, also updates the metrics and the peer. */
  async assess(
    call: OperationCall,
    to: KnownRegion,
    maxLagSeconds = defaultMaxLagSeconds,
  ): Promise<Readiness> {
    const { wire, troubleWith, service } = this.#deps;
    const state = this.#stateFor(to.region);
    const trouble = troubleWith(to.region);
    const setup = await service.health.neededSetup(call);
    const stranded = this.#deps.strandedIn?.(to.region) ?? [];
    const readiness = await assessReadiness(call, wire, {
      to,
      maxLagSeconds,
      trouble,
      stranded,
      setup,
      backup: service.health.backup(),
      heardAt: this.#deps.heardAt?.(to.region),
    });
    if (maxLagSeconds !== defaultMaxLagSeconds) return readiness;
    const atMs = call.deps.clock.monotonicMs();
    this.#targetFor(to.region).assessment = { readiness, atMs, state };
    await reportFindings(call, wire, { to, findings: readiness.findings });
    return readiness;
  }

  /** Applies the rules for a region once. Throws `RefusedError` and `RegionUnreachable`. */
  applyRules(to: KnownRegion): Promise<void> {
    return this.#targetFor(to.region).applier.run(to);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    const jobs = [...this.#targets.values()].flatMap((target) => target.jobs);
    await Promise.all(jobs.map((job) => job.close()));
  }

  #isRecent(atMs: number): boolean {
    const { group, clock } = this.#deps.service.services;
    const { idleMs, perSecretMs } = assessmentInterval;
    const intervalMs = idleMs + perSecretMs * group.view.counters().secretCount;
    return clock.monotonicMs() - atMs <= 2 * intervalMs;
  }

  async #assessIfDue(to: KnownRegion): Promise<void> {
    const { group, clock } = this.#deps.service.services;
    const last = this.#targetFor(to.region).assessment;
    if (last !== undefined) {
      const { changedMs, idleMs, perSecretMs } = assessmentInterval;
      const baseMs = last.state === this.#stateFor(to.region) ? idleMs : changedMs;
      const dueMs = last.atMs + baseMs + perSecretMs * group.view.counters().secretCount;
      if (clock.monotonicMs() < dueMs) return;
    }
    await this.assess(this.#ownCall(), to);
  }

  #stateFor(region: string): string {
    const { service, troubleWith } = this.#deps;
    return `${service.services.group.view.counters().lastAt} ${troubleWith(region) === undefined}`;
  }

  #targetFor(region: string): Target {
    const known = this.#targets.get(region);
    if (known !== undefined) return known;
    const target: Target = {
      applier: new RuleApplier(this.#deps.wire, () => this.#ownCall()),
      jobs: [
        this.#job("protection", region, (to) => this.applyRules(to)),
        this.#job("readiness", region, (to) => this.#assessIfDue(to)),
      ],
      assessment: undefined,
    };
    this.#targets.set(region, target);
    return target;
  }

  /** After a link error, such as lost leadership or an outage, the link's next round retries. */
  #job(kind: string, region: string, work: (to: KnownRegion) => Promise<void>): BackgroundJob {
    const round = async (): Promise<number> => {
      try {
        const to = readRecord(this.#deps.service.services.group.view, recordTables.region, region);
        if (to !== undefined) await work(to);
      } catch (error) {
        if (!isLinkError(error)) throw error;
        job.setOutcome({ error: "link_failed" });
      }
      return Infinity;
    };
    const job = new BackgroundJob(this.#deps, {
      name: `${kind}/${region}`,
      round,
      firstMs: Infinity,
    });
    return job;
  }

  #ownCall(): OperationCall {
    const { services, caller } = this.#deps.service;
    const { signal } = this.#closing;
    return jobCall(
      { services, caller: (options) => ({ ...caller(options), signal }) },
      callTimeoutMs,
    );
  }
}
