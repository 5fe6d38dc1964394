// The leader's links to other regions. Each sends the backlog soon after a change, and a heartbeat
// when idle. A failing link is retried indefinitely and does not delay the others.
import { backoffMs } from "../../../base/backoff.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import type { IndexPlace } from "../../../core/machine/state-view.ts";
import { knownRegions, type RegionServiceDeps } from "../known-regions.ts";
import { isLinkError, type RegionWire } from "../region-wire.ts";
import { lagOf, retryFailedReplicas } from "./failed-replicas.ts";
import { LagHistory, type LagSample } from "./lag-history.ts";
import { ownLinkKeys } from "./own-link-keys.ts";
import { pushRound, type PushDeps, type PushRound } from "./push-documents.ts";
import { repairReplicas, type Comparison } from "./repair-replicas.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { requireKeyring } from "../../../core/services/deps.ts";
import { readRecord, recordTables } from "../../../core/storage/codecs/record-table.ts";
import { isOnHold } from "../../../core/storage/recovery-hold.ts";

export interface RegionLinksDeps {
  readonly service: Omit<RegionServiceDeps, "onContact">;
  readonly wire: RegionWire;
  /** Runs `callback` after `ms` milliseconds. Returns a function that cancels the timer. */
  readonly later: (ms: number, callback: () => void) => () => void;
  /** Called for a fault of this node, not of a region or the connection to it. */
  readonly onFatal: (error: unknown) => void;
  /** Called before each round of the link to a region, whether or not it will succeed. */
  readonly onRound?: (region: string) => void;
}

/** This node's own view of a link; another leader's may differ. */
export interface LinkState {
  /** The last contact in either direction, on the wall clock. */
  readonly heardAt: number | undefined;
  /** Why the last round, or the last comparison of replicas, failed. */
  readonly trouble: string | undefined;
  /** What the region reported in the last successful round. */
  readonly remote: Pick<PushRound, "hasOrphans" | "sharesIdentities"> | undefined;
}

const timeoutMs = 30_000;
/** Between two rounds while the backlog is empty. */
const heartbeatMs = 1_000;
const backoff = { firstMs: 250, mostMs: 5_000 };
/** Consecutive failures before a region is audited as unreachable: longer than an election. */
const failuresUntilUnreachable = 6;
/** Between two retries of failed replicas: the cause may be gone, such as a disabled key. */
const retry = { firstMs: 10_000, maxMs: 3_600_000 };

interface Link {
  heardAt: number | undefined;
  trouble: string | undefined;
  remote: LinkState["remote"];
  failures: number;
  readonly comparison: ReplicaComparison;
  readonly history: LagHistory;
  resumeAfter: IndexPlace | undefined;
  /** The time of the next retry of failed replicas, and its delay; undefined if none failed. */
  retry: { readonly atMs: number; readonly delayMs: number } | undefined;
  inProgress: Promise<void> | undefined;
  /** Whether something has changed since the current round began. */
  isOutdated: boolean;
  cancelTimer: () => void;
}

export class RegionLinks {
  readonly #deps: RegionLinksDeps;
  readonly #links = new Map<string, Link>();
  /** The peers' names, cached by record revision because most Raft entries change no record. */
  #known: { readonly revision: number; readonly regions: readonly string[] } | undefined;
  #isClosed = false;

  constructor(deps: RegionLinksDeps) {
    this.#deps = deps;
  }

  /** Called when leadership may have changed and when entries were applied. Cheap. */
  poll(): void {
    if (!this.#isLeading() || this.#isClosed) return;
    this.#startRounds().catch(this.#deps.onFatal);
  }

  stateOf(region: string): LinkState {
    const { heardAt, trouble, comparison, remote } = this.#linkTo(region);
    return { heardAt, trouble: trouble ?? comparison.trouble, remote };
  }

  /** Why the last round failed. Unlike `stateOf`, this ignores the findings of comparisons. */
  errorOf(region: string): string | undefined {
    return this.#linkTo(region).trouble;
  }

  /** The result of an operator's comparison replaces that of the last periodic one. */
  noteComparison(region: string, found: Comparison): void {
    this.#linkTo(region).comparison.note(found, region);
  }

  lagHistoryOf(region: string): readonly LagSample[] {
    return this.#linkTo(region).history.samples();
  }

  onContact(region: string): void {
    this.#linkTo(region).heardAt = this.#deps.service.services.clock.now();
  }

  /** Resolves when no round is in progress. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const ends = [...this.#links.values()].map(({ cancelTimer, inProgress, comparison }) => {
      cancelTimer();
      return Promise.all([inProgress, comparison.close()]);
    });
    await Promise.all(ends);
  }

  async #startRounds(): Promise<void> {
    for (const region of await this.#regions()) {
      const link = this.#linkTo(region);
      link.isOutdated = true;
      // A link that is backing off after a failure waits for its timer.
      if (link.inProgress === undefined && link.failures === 0) this.#begin(region, link);
    }
  }

  async #regions(): Promise<readonly string[]> {
    const { view } = this.#deps.service.services.group;
    const revision = view.counters().recordRevision ?? 0;
    if (this.#known?.revision !== revision) {
      const regions = (await knownRegions(view)).map(({ region }) => region);
      this.#known = { revision, regions };
    }
    return this.#known.regions;
  }

  #begin(region: string, link: Link): void {
    link.cancelTimer();
    if (this.#isClosed) return;
    if (!this.#isLeading()) {
      // Reset the backoff, so that a round starts immediately if this node leads again.
      link.failures = 0;
      return;
    }
    link.isOutdated = false;
    this.#deps.onRound?.(region);
    link.inProgress = this.#round(region, link).then((waitMs) => {
      link.inProgress = undefined;
      if (this.#isClosed) return;
      const isImmediate = link.isOutdated && link.failures === 0;
      link.cancelTimer = this.#deps.later(isImmediate ? 0 : waitMs, () => {
        this.#begin(region, link);
      });
    });
  }

  /** Returns the delay until the next round. */
  async #round(region: string, link: Link): Promise<number> {
    const { service, onFatal } = this.#deps;
    const { clock, entropy, trail } = service.services;
    try {
      const round = await this.#push(region, link);
      if (round === undefined) return heartbeatMs;
      link.heardAt = clock.now();
      link.trouble = round.awaitsRebuild ? rebuildSteps(region) : undefined;
      link.remote = round;
      if (link.failures >= failuresUntilUnreachable) trail.record("ReachRegion", { region });
      if (link.failures > 0) link.comparison.forgetError();
      link.failures = 0;
      return round.hasMore ? 0 : heartbeatMs;
    } catch (error) {
      if (!isLinkError(error)) onFatal(error);
      link.trouble = error instanceof Error ? error.message : String(error);
      link.failures += 1;
      if (link.failures === failuresUntilUnreachable) {
        trail.record("LoseRegion", { region }, { errorMessage: link.trouble });
      }
      return 50 + backoffMs(backoff, link.failures, entropy.below(1_000) / 1_000);
    }
  }

  /** Runs one round; undefined for a forgotten region. Throws `node_locked` while sealed. */
  async #push(region: string, link: Link): Promise<PushRound | undefined> {
    const { service, wire } = this.#deps;
    const { group, keys, clock } = service.services;
    const known = readRecord(group.view, recordTables.region, region);
    if (known === undefined) return undefined;
    const keyring = requireKeyring(keys);
    const options = { deadlineMs: clock.monotonicMs() + timeoutMs };
    const call = { deps: service.services, caller: service.caller(options) };
    await group.readBarrier(options);
    if (link.history.isDue()) {
      link.history.record(await lagOf(region, group.view), { failing: link.failures > 0 });
    }
    const own = await ownLinkKeys(call, keyring);
    const deps: PushDeps = { call, clusterId: service.clusterId, keys: own, wire };
    const round = await pushRound(deps, known, link.resumeAfter);
    link.resumeAfter = round.resumeAfter;
    if (round.hasFailed) link.retry ??= this.#retryAfter(retry.firstMs);
    await this.#retryIfDue(call, region, link);
    await this.#noteAddresses(call, known, round.addresses);
    if (!round.hasMore) link.comparison.beginIfDue(known);
    return round;
  }

  async #retryIfDue(call: PushDeps["call"], region: string, link: Link): Promise<void> {
    if (link.retry === undefined || call.deps.clock.monotonicMs() < link.retry.atMs) return;
    const delayMs = Math.min(2 * link.retry.delayMs, retry.maxMs);
    const failed = await retryFailedReplicas(call, region);
    link.retry = failed === 0 ? undefined : this.#retryAfter(delayMs);
  }

  #retryAfter(delayMs: number): Link["retry"] {
    return { atMs: this.#deps.service.services.clock.monotonicMs() + delayMs, delayMs };
  }

  async #noteAddresses(
    call: PushDeps["call"],
    known: KnownRegion,
    addresses: readonly string[],
  ): Promise<void> {
    const isSame = addresses.join(" ") === known.addresses.join(" ");
    if (isSame || addresses.length === 0) return;
    const { region: table } = recordTables;
    await changeRecords(call, (records) => {
      const now = records.get(table, known.region);
      if (now !== undefined) records.put(table, known.region, { ...now, addresses });
    });
  }

  #linkTo(region: string): Link {
    const known = this.#links.get(region);
    if (known !== undefined) return known;
    const link: Link = {
      heardAt: undefined,
      trouble: undefined,
      remote: undefined,
      failures: 0,
      comparison: new ReplicaComparison(this.#deps),
      history: new LagHistory(this.#deps.service.services.clock),
      resumeAfter: undefined,
      retry: undefined,
      inProgress: undefined,
      isOutdated: false,
      cancelTimer: () => undefined,
    };
    this.#links.set(region, link);
    return link;
  }

  #isLeading(): boolean {
    const { group } = this.#deps.service.services;
    return group.leadership().kind === "leader" && !isOnHold(group.view);
  }
}

// The leader compares another region's replicas with their primaries. That takes time in proportion
// to the secrets, so it runs alongside replication.

/** A leader compares when it first reaches a region, and then at this interval. */
const everyMs = 86_400_000;
/** The interval after a comparison that found secrets without a primary region. */
const afterFailureMs = 3_600_000;
/** The backoff after a comparison that did not finish. */
const comparisonBackoff = { firstMs: 60_000, mostMs: 3_600_000 };

class ReplicaComparison {
  readonly #deps: Omit<RegionLinksDeps, "later">;
  readonly #ending = new AbortController();
  #inProgress: Promise<void> | undefined;
  #comparedAt: number | undefined;
  #comparedWith: string | undefined;
  /** Whether the last comparison found secrets without a primary region. */
  #hasFailed = false;
  #attempts = 0;
  #retryAtMs = 0;
  #trouble: string | undefined;

  constructor(deps: Omit<RegionLinksDeps, "later">) {
    this.#deps = deps;
  }

  /** Why the last comparison did not finish, or what it found that needs an operator. */
  get trouble(): string | undefined {
    return this.#trouble;
  }

  /** Clears an unfinished comparison's error once the link recovers. The retry stays scheduled. */
  forgetError(): void {
    if (this.#attempts > 0) this.#trouble = undefined;
  }

  note(found: Comparison, region: string): void {
    this.#attempts = 0;
    this.#trouble = describeComparison(found, region);
    // An operator may soon choose a primary, here or in another region.
    this.#hasFailed ||= found.undecided.length > 0;
  }

  /** Called when the backlog is empty. */
  beginIfDue(known: KnownRegion): void {
    if (this.#inProgress !== undefined || this.#ending.signal.aborted || !this.#isDue(known)) {
      return;
    }
    this.#inProgress = this.#compare(known).finally(() => {
      this.#inProgress = undefined;
    });
  }

  /** Aborts a comparison in progress, and resolves when it has stopped reading secrets. */
  async close(): Promise<void> {
    this.#ending.abort();
    await this.#inProgress;
  }

  #isDue({ clusterId }: KnownRegion): boolean {
    const now = this.#deps.service.services.clock.monotonicMs();
    if (now < this.#retryAtMs) return false;
    const waitMs = this.#hasFailed ? afterFailureMs : everyMs;
    const isRecent = this.#comparedAt !== undefined && now - this.#comparedAt < waitMs;
    return !isRecent || this.#comparedWith !== clusterId;
  }

  async #compare(known: KnownRegion): Promise<void> {
    const { service, wire, onFatal } = this.#deps;
    const { clock, entropy } = service.services;
    const { signal } = this.#ending;
    const hadFailed = this.#hasFailed;
    this.#hasFailed = false;
    const call = {
      deps: service.services,
      // A new deadline for each change, because the total duration is unknown.
      get caller() {
        return { ...service.caller({ deadlineMs: clock.monotonicMs() + timeoutMs }), signal };
      },
    };
    try {
      const found = await repairReplicas({ call, wire, clusterId: service.clusterId }, known, {
        undecided: "name",
      });
      this.#comparedAt = clock.monotonicMs();
      this.#comparedWith = known.clusterId;
      this.note(found, known.region);
    } catch (error) {
      if (signal.aborted) return;
      if (!isLinkError(error)) onFatal(error);
      this.#trouble = error instanceof Error ? error.message : String(error);
      this.#hasFailed ||= hadFailed;
      this.#attempts += 1;
      const delayMs =
        1_000 + backoffMs(comparisonBackoff, this.#attempts, entropy.below(1_000) / 1_000);
      this.#retryAtMs = clock.monotonicMs() + delayMs;
    }
  }
}

function rebuildSteps(survivor: string): string {
  return (
    `This region was rebuilt, and ${survivor} has its identities. If this was the primary region, ` +
    `run "holdfast region failover --to ${survivor}" there. Then run "holdfast region identities follow ${survivor}" here.`
  );
}

function describeComparison(
  { stranded, undecided }: Comparison,
  region: string,
): string | undefined {
  const [[first], [waiting]] = [stranded, undecided];
  if (waiting !== undefined) {
    return (
      `${undecided.length} secrets have no primary region and cannot be changed, such as ${waiting}. ` +
      `Run "holdfast region compare ${region} --decide" to make this region their primary.`
    );
  }
  if (first === undefined) return undefined;
  return (
    `${stranded.length} replicas in ${region} no longer receive updates, such as ${first}. ` +
    `Run "holdfast region compare ${region}" to list them.`
  );
}
