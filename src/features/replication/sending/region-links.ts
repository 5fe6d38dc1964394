// The leader's links to other regions. Each sends the backlog soon after a change, and a heartbeat
// when idle. A failing link is retried indefinitely and does not delay the others.
import { backoffMs } from "../../../base/backoff.ts";
import type { JobDeps } from "../../../core/services/background-job.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import type { IndexPlace } from "../../../core/machine/state-view.ts";
import { knownRegions, type RegionServiceDeps } from "../known-regions.ts";
import { explainLinkFailure, retryConflicts, type RegionWire } from "../region-wire.ts";
import { lagOf, retryFailedReplicas } from "./failed-replicas.ts";
import { LagHistory, type LagSample } from "./lag-history.ts";
import { ownLinkKeys } from "./own-link-keys.ts";
import { pushRound, type PushDeps, type PushRound } from "./push-documents.ts";
import type { Comparison, FetchLatest } from "./repair-replicas.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { requireKeyring } from "../../../core/services/deps.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { isOnHold } from "../../../core/storage/recovery-hold.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { ReplicaComparison } from "./replica-comparison.ts";
import { Rounds } from "../../../base/rounds.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { isTooOld } from "../region-levels.ts";

export interface RegionLinksDeps {
  readonly service: Omit<RegionServiceDeps, "onContact">;
  readonly wire: RegionWire;
  readonly fetchLatest: FetchLatest;
  /** Runs `callback` after `ms` milliseconds. Returns a function that cancels the timer. */
  readonly later: (ms: number, callback: () => void) => () => void;
  /** Called for a fault of this node, not of a region or the connection to it. */
  readonly onJobError: JobDeps["onJobError"];
  /** Called before each round of the link to a region, whether or not it will succeed. */
  readonly onRound?: (region: string) => void;
}

/** This node's own view of a link; another leader's may differ. */
export interface LinkState {
  /** The last contact in either direction, on the wall clock. */
  readonly heardAt: number | undefined;
  /** When the region last called this node. It calls every second, unless it cannot. */
  readonly calledAt: number | undefined;
  /** Why the last round, or the last comparison of replicas, failed. */
  readonly trouble: string | undefined;
  /** Whether the last round failed. */
  readonly isFailing: boolean;
  /** Whether it failed because the region is too old. */
  readonly isTooOld: boolean;
  /** What the region reported in the last successful round. */
  readonly remote:
    | Pick<PushRound, "hasOrphans" | "sharesIdentities" | "appliedBatches">
    | undefined;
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
  calledAt: number | undefined;
  trouble: string | undefined;
  remote: LinkState["remote"];
  failures: number;
  isTooOld: boolean;
  readonly comparison: ReplicaComparison;
  readonly history: LagHistory;
  resumeAfter: IndexPlace | undefined;
  /** The time of the next retry of failed replicas, and its delay; undefined if none failed. */
  retry: { readonly atMs: number; readonly delayMs: number } | undefined;
  readonly rounds: Rounds;
  /** Whether something has changed since the current round began. */
  isOutdated: boolean;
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
    this.#startRounds().catch((error: unknown) => {
      this.#deps.onJobError(error, "replication");
    });
  }

  stateOf(region: string): LinkState {
    const { heardAt, calledAt, trouble, comparison, remote, failures, isTooOld } =
      this.#linkTo(region);
    const isFailing = failures > 0;
    return {
      heardAt,
      calledAt,
      trouble: trouble ?? comparison.trouble,
      isFailing,
      isTooOld,
      remote,
    };
  }

  /** Why the last round failed. Unlike `stateOf`, this ignores the findings of comparisons. */
  errorOf(region: string): string | undefined {
    return this.#linkTo(region).trouble;
  }

  /** The replicas that the last comparison found to receive no updates. */
  strandedIn(region: string): readonly string[] {
    return this.#linkTo(region).comparison.stranded;
  }

  /** The result of an operator's comparison replaces that of the last periodic one. */
  noteComparison(region: string, found: Comparison): void {
    this.#linkTo(region).comparison.note(found, region);
  }

  lagHistoryOf(region: string): readonly LagSample[] {
    return this.#linkTo(region).history.samples();
  }

  compareSoon(): void {
    for (const { comparison } of this.#links.values()) comparison.makeDue();
  }

  onContact(region: string): void {
    const link = this.#linkTo(region);
    link.calledAt = this.#deps.service.services.clock.now();
    link.heardAt = link.calledAt;
  }

  /** Resolves when no round is in progress. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const ends = [...this.#links.values()].flatMap(({ rounds, comparison }) => [
      rounds.close(),
      comparison.close(),
    ]);
    await Promise.all(ends);
  }

  async #startRounds(): Promise<void> {
    for (const region of await this.#regions()) {
      const link = this.#linkTo(region);
      link.isOutdated = true;
      // A link that is backing off after a failure waits for its timer.
      if (link.failures === 0 && !this.#isClosed) link.rounds.runNow();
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

  async #roundIfLeading(region: string, link: Link): Promise<number> {
    if (!this.#isLeading()) {
      // Reset the backoff, so that a round starts immediately if this node leads again.
      link.failures = 0;
      return Infinity;
    }
    link.isOutdated = false;
    this.#deps.onRound?.(region);
    const waitMs = await this.#round(region, link);
    return isDueAgain(link) ? 0 : waitMs;
  }

  /** Returns the delay until the next round. */
  async #round(region: string, link: Link): Promise<number> {
    const { service, onJobError } = this.#deps;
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
      link.isTooOld = false;
      return round.hasMore ? 0 : heartbeatMs;
    } catch (error) {
      link.trouble = explainLinkFailure(error, onJobError);
      link.isTooOld = isTooOld(error);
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
    const round = await retryConflicts(() => pushRound(deps, known, link.resumeAfter));
    link.resumeAfter = round.resumeAfter;
    // The region has lost what it acknowledged, as when an older copy of its disk was put back.
    if (round.appliedBatches < (link.remote?.appliedBatches ?? 0)) link.comparison.makeDue();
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
      calledAt: undefined,
      trouble: undefined,
      remote: undefined,
      failures: 0,
      isTooOld: false,
      comparison: new ReplicaComparison(this.#deps),
      history: new LagHistory(this.#deps.service.services.clock),
      resumeAfter: undefined,
      retry: undefined,
      rounds: new Rounds(this.#deps.later, () => this.#roundIfLeading(region, link)),
      isOutdated: false,
    };
    this.#links.set(region, link);
    return link;
  }

  #isLeading(): boolean {
    const { group } = this.#deps.service.services;
    return group.leadership().kind === "leader" && !isOnHold(group.view);
  }
}

function isDueAgain({ isOutdated, failures }: Link): boolean {
  return isOutdated && failures === 0;
}

function rebuildSteps(survivor: string): string {
  return (
    `This region was rebuilt, and ${survivor} has its identities. If this was the primary region, ` +
    `run ${quotedCommand("region failover", { to: survivor })} there. Then run ${quotedCommand("region identities follow", survivor)} here.`
  );
}
