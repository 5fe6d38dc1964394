// A running node of a region's Raft group: its store, driver, peers and clock. The rest of the
// process uses it through the interface in raft-group.ts.
import { setTimeout as pause } from "node:timers/promises";
import { later } from "../../../base/clock.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { EpochMs, LogIndex, NodeId } from "../../../base/ids.ts";
import type { Command, CommandOutcome, ReplyTo } from "../../machine/command.ts";
import { historyStamp } from "../../machine/history.ts";
import { oldestFeatureLevel } from "../../../contract/feature-levels.ts";
import { featureLevel, ownFeatureLevel } from "../../machine/feature-level.ts";
import type { Entry } from "../../raft/input.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { knownLeader } from "../../raft/state.ts";
import { requireNotAbandoned } from "../../storage/abandonment-file.ts";
import { DiskSpace } from "../../storage/disk-space.ts";
import { DiskError } from "../../storage/leveldb/database.ts";
import { NodeStore } from "../../storage/node-store.ts";
import type { SnapshotSource } from "../../storage/snapshots/snapshot-source.ts";
import type { StateDigest } from "../../storage/codecs/state-digest.ts";
import { AppliedListeners } from "./applier.ts";
import { DataMaintenance } from "./data-maintenance.ts";
import { RaftDriver } from "./driver.ts";
import { endForGood, SelfWatch, walkedAtStart } from "./self-watch.ts";
import { LeaderNews, forwardToLeader, sendToMember, type ForwardDeps } from "../peers/forward.ts";
import { encodeMessage, encodeReport, type PeerReport } from "../peers/peer-codec.ts";
import { furthestFollower, MembershipEngine, resign } from "../membership/membership-engine.ts";
import { listenForPeers } from "../peers/peer-listener.ts";
import { promotionSettings } from "../membership/membership-maintenance.ts";
import { leadershipOf, Proposals, Proposer } from "./proposals.ts";
import type {
  AppliedOutcome,
  BarrierOptions,
  ForwardedResponse,
  ForwardedRequest,
  Leadership,
  ProposalOptions,
  RaftGroup,
  NodeStatus,
} from "../raft-group.ts";
import type { RaftNodeDeps } from "./raft-node-deps.ts";
import { isReadPredictable, readRoundsOfALife, type ReadRounds } from "./read-rounds.ts";
import { recoveredState } from "./recovered-state.ts";
import { type RegionClock, StateClock } from "./region-clock.ts";
import type { RegionMembership } from "../membership/region-membership.ts";
import { NodeSnapshots } from "./node-snapshots.ts";

/** The storage that is opened before the node is constructed. */
interface Opened {
  readonly store: NodeStore;
  readonly disk: DiskSpace | undefined;
}

const proposalLimits = { count: 1024, sizeBytes: 16 * 1024 * 1024 };
const watermarkSyncMs = 5_000;

export class RaftNode implements RaftGroup, AsyncDisposable {
  readonly #deps: RaftNodeDeps;
  readonly #store: NodeStore;
  readonly #driver: RaftDriver;
  readonly #engine: MembershipEngine;
  readonly #watch: SelfWatch;
  readonly #incarnation: string;
  readonly #proposals = new Proposals(proposalLimits);
  readonly #leaderNews = new LeaderNews(() => knownLeader(this.#driver.state));
  readonly #reads: ReadRounds;
  readonly #snapshots: NodeSnapshots;
  readonly #clock: StateClock;
  readonly #proposer: Proposer;
  readonly #upkeep: DataMaintenance;
  #isStopping = false;
  #closeListener: (() => void) | undefined;
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #appliedListeners = new AppliedListeners();
  readonly #give: RaftDriver["give"] = (input) => {
    this.#driver.give(input);
  };
  readonly onApplied: RaftGroup["onApplied"] = (reported) => this.#appliedListeners.add(reported);
  readonly stateTime = (): EpochMs => this.#clock.now();
  readonly leadership = (): Leadership => leadershipOf(this.#driver.state);
  /** Identical on every node that has applied the same entries. */
  readonly stateDigest = (): StateDigest => this.#store.state.applied.digest;

  private constructor(deps: RaftNodeDeps, opened: Opened, onFatal: (error: unknown) => void) {
    const { store } = opened;
    this.#deps = deps;
    this.#store = store;
    this.#watch = this.#selfWatch(opened, onFatal);
    this.#incarnation = deps.entropy.uuid();
    this.#appliedListeners.add(deps.onProgress);
    const lastAt = (): EpochMs => store.state.counters().lastAt;
    this.#clock = new StateClock({
      clock: this.regionClock,
      lastAt,
      onBehind: deps.onClockBehind,
    });
    this.#proposer = new Proposer({
      proposals: this.#proposals,
      clock: this.#clock,
      state: () => this.#driver.state,
      give: this.#give,
      atEndOfTurn: setImmediate,
      objectionTo: (command) =>
        this.#watch.refuses(command) ? refuseCall("low_space", {}) : undefined,
    });
    this.#engine = this.#membershipEngine(onFatal);
    this.#reads = readRoundsOfALife(deps, (readId) => {
      this.#driver.give({ kind: "read", readId });
    });
    this.#snapshots = this.#nodeSnapshots();
    this.#upkeep = this.#dataMaintenance(onFatal);
    this.#driver = new RaftDriver({
      store,
      initialState: recoveredState(store, {
        self: deps.storage.identity.nodeId,
        electionTicks: deps.timing.electionTicks,
        seed: deps.entropy.below(2 ** 32),
      }),
      send: (to, message, sizeBytes) => {
        // Report first, so that a new leader knows a majority's clocks before it stamps a command.
        if (message.kind === "vote_response") this.#watch.reportTo([to]);
        this.#engine.links.get(to)?.send(encodeMessage(message), sizeBytes);
      },
      atEndOfTurn: setImmediate,
      monotonicMs: () => deps.clock.monotonicMs(),
      later,
      onApplied: this.#onEntryApplied.bind(this),
      onAppliedUpTo: this.#onAppliedUpTo.bind(this),
      onRead: (response) => {
        if (response.kind === "read_failed") this.#reads.failed(response.readId);
        else this.#reads.ready(response.readId, response.index, this.#driver.applied);
      },
      onLeadership: () => {
        this.#leaderNews.notify();
        this.#reads.onLeadership();
        deps.onProgress();
      },
      sendSnapshot: this.#snapshots.send.bind(this.#snapshots),
      compaction: deps.compaction,
      onSynced: deps.onSynced,
      // The log retained for a slow follower must not fill the disk.
      snapshotHeld: (state) =>
        this.#watch.space === "enough" ? this.#snapshots.sender.heldIndex(state) : undefined,
      onSlowDisk: this.#onSlowDisk.bind(this),
      onReplaced: (index) => {
        this.#proposals.forget(index);
        this.#upkeep.onReplaced();
        this.#onAppliedUpTo(index);
      },
      onFatal,
    });
  }

  /**
   * Throws `CorruptionError` or `IdentityMismatchError` for bad data, `NodeAbandonedError`, or the
   * listener's error.
   */
  static async start(deps: RaftNodeDeps): Promise<RaftNode> {
    const { directory } = deps.storage;
    requireNotAbandoned(directory);
    const onFatal = endForGood(directory, deps.onFatal);
    // Prepare the disk first: the store cannot be opened on a full one.
    const disk = deps.space && (await DiskSpace.prepare({ ...deps.space, directory }));
    const store = await NodeStore.open({ walkedAtStart, ...deps.storage }, onFatal);
    const node = new RaftNode(deps, { store, disk }, onFatal);
    try {
      await node.#connect();
      // Two abandoned nodes can elect a leader sooner than they reach a distant successor.
      await node.#engine.successors.check();
    } catch (error) {
      await node[Symbol.asyncDispose]();
      throw error;
    }
    return node;
  }

  get view(): QueryView {
    return this.#store.state;
  }

  get regionClock(): RegionClock {
    return this.#watch.regionClock;
  }

  /** What the other members have reported in the last few seconds. */
  peerReports(): ReadonlyMap<NodeId, PeerReport> {
    return this.#watch.recentReports();
  }

  get membership(): RegionMembership {
    return this.#engine.changes;
  }

  /** For operators and metrics. */
  status(): NodeStatus {
    const { role, term, commitIndex } = this.#driver.state;
    const leader = knownLeader(this.#driver.state);
    const { applied } = this.#driver;
    return { role: role.kind, term, leader, commitIndex, applied, space: this.#watch.space };
  }

  propose<C extends Command>(
    command: C,
    options: ProposalOptions,
  ): Promise<AppliedOutcome<ReplyTo<C>>> {
    if (command.kind !== "announce_member" && featureLevel(this.view) < oldestFeatureLevel) {
      return this.#pauseForLevel(options).then(() => this.propose(command, options));
    }
    const times = { state: this.stateTime(), clock: this.regionClock.now() };
    return this.#proposer.propose(command, options, historyStamp(command, options, times));
  }

  /**
   * Commands use every format up to `oldestFeatureLevel` without a check. So in a new region, and
   * on the data of an old release, they wait until the leader has stored that level.
   */
  async #pauseForLevel({ deadlineMs }: ProposalOptions): Promise<void> {
    const { clock, timing } = this.#deps;
    const isLeading = this.leadership().kind === "leader" && !this.#isStopping;
    if (!isLeading || clock.monotonicMs() >= deadlineMs) throw refuseCall("no_leader", {});
    await pause(timing.tickMs);
  }

  get isReadPredictable(): boolean {
    return isReadPredictable(this.#driver);
  }

  readBarrier(options: BarrierOptions): Promise<LogIndex> {
    return this.#reads.barrier(this.#driver, this.#proposals, options);
  }

  /**
   * A stable view of the state on disk, which may be a batch behind `view`. Throws
   * `CorruptionError`.
   */
  openSnapshot(): SnapshotSource {
    return this.#store.openSnapshot(this.#deps.entropy.uuid());
  }

  forward(request: ForwardedRequest): Promise<ForwardedResponse> {
    return forwardToLeader(this.#forwardDeps(), request);
  }

  sendTo(member: NodeId, request: ForwardedRequest): Promise<ForwardedResponse> {
    return sendToMember(this.#forwardDeps(), member, request);
  }

  #forwardDeps(): ForwardDeps {
    return {
      clusterId: this.#deps.storage.identity.clusterId,
      self: this.#deps.storage.identity.nodeId,
      answerHere: this.#deps.onForwarded,
      leader: () => knownLeader(this.#driver.state),
      isStopping: () => this.#isStopping,
      linkTo: (peer) => this.#engine.links.get(peer),
      monotonicMs: () => this.#deps.clock.monotonicMs(),
      pause: (ms, tried) => this.#leaderNews.pause(ms, tried),
    };
  }

  /** Fails all current and future calls that wait for a quorum. Used at shutdown. */
  stopWaiting(): void {
    this.#isStopping = true;
    this.#proposals.close();
    this.#reads.close();
  }

  /**
   * If this node is the leader, transfers leadership to the most up-to-date follower, so that
   * shutdown goes unnoticed. Resolves when the transfer ends or times out.
   */
  resign(): Promise<void> {
    const { clock, timing } = this.#deps;
    return resign({
      state: () => this.#driver.state,
      give: this.#give,
      monotonicMs: () => clock.monotonicMs(),
      patienceMs: 2 * timing.tickMs * timing.electionTicks,
    });
  }

  /** Closes peer connections, waits for the batch in flight, and closes the store. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const timer of this.#timers.splice(0)) clearInterval(timer);
    this.#snapshots.sender.close();
    this.#closeListener?.();
    this.#engine.close();
    await this.#driver.stop();
    this.stopWaiting();
    await this.#upkeep.close();
    await this.#watch.close();
    await this.#store[Symbol.asyncDispose]();
  }

  async #connect(): Promise<void> {
    const { storage, listenAddress, onFatal, onInternalError } = this.#deps;
    const engine = this.#engine;
    const listener = await listenForPeers({
      ...this.#deps,
      identity: storage.identity,
      standingOf: (node) => engine.standingOf(node),
      votersOnDisk: () => engine.votersOnDisk(this.#driver.appliedDurably),
      onHandshake: engine.onHandshake.bind(engine),
      onJoin: (attempt) => engine.admit(attempt),
      onSuccession: (request) => engine.answerSuccession(request),
      incarnation: this.#incarnation,
      address: listenAddress,
      monotonicMs: () => this.#deps.clock.monotonicMs(),
      // Do not filter by membership: the core decides whose messages count, and a sender that this
      // node does not know yet may already be a voter.
      onMessage: (from, message) => {
        this.#driver.give({ kind: "message", from, message });
      },
      onReport: (from, report) => {
        engine.onReport(from, report);
        this.#watch.take(from, report);
      },
      snapshotReceiver: () => this.#snapshots.receiver(),
      onRefused: this.#deps.onPeerRefused,
      onTooLong: this.#deps.onPeerTooLong,
      // A disk error, as when staging a snapshot, is fatal: the next write would fail too.
      onInternalError: (error) => {
        if (error instanceof DiskError) onFatal(error);
        else onInternalError(error);
      },
    });
    this.#closeListener = listener.close;
    engine.start();
    this.#watch.start();
    this.#upkeep.start();
    this.#startTicking();
    const syncWatermark = (): void => {
      this.#store.syncFloor().catch(onFatal);
    };
    this.#timers.push(setInterval(syncWatermark, watermarkSyncMs));
  }

  #nodeSnapshots(): NodeSnapshots {
    return new NodeSnapshots({
      ...this.#deps,
      store: this.#store,
      driver: () => this.#driver,
      linkTo: (peer) => this.#engine.links.get(peer),
    });
  }

  #startTicking(): void {
    const { clock, timing } = this.#deps;
    let lastMs = clock.monotonicMs();
    const tick = (): void => {
      // A tick may already be scheduled in the turn in which the node stops.
      if (this.#timers.length === 0) return;
      const nowMs = clock.monotonicMs();
      const elapsedTicks = Math.max(1, Math.round((nowMs - lastMs) / timing.tickMs));
      lastMs = nowMs;
      this.#driver.give({ kind: "tick", elapsedTicks });
      const roundTripMs = this.#engine.roundTrips.longest(this.#driver.state.configuration.voters);
      this.#proposals.expire(nowMs, roundTripMs);
      this.#reads.onTick(() => knownLeader(this.#driver.state) !== undefined, roundTripMs);
      this.#engine.onTick();
    };
    // Tick after pending socket reads, so that a heartbeat that arrived during a stall counts.
    this.#timers.push(setInterval(() => setImmediate(tick), timing.tickMs));
  }

  #dataMaintenance(onFatal: (error: unknown) => void): DataMaintenance {
    return new DataMaintenance({
      store: this.#store,
      monotonicMs: () => this.#deps.clock.monotonicMs(),
      driver: () => this.#driver,
      hasRoom: () => this.#watch.space === "enough",
      shredEveryMs: this.#deps.shredEveryMs,
      onFatal,
    });
  }

  #selfWatch(opened: Opened, onFatal: (error: unknown) => void): SelfWatch {
    return SelfWatch.of(this.#deps, {
      ...opened,
      send: (to, report, sizeBytes) => {
        const frame = encodeReport({ ...report, ...this.#engine.reportFor(to) });
        this.#engine.links.get(to)?.send(frame, sizeBytes);
      },
      onBetterLeader: (isFit) => {
        const successor = furthestFollower(this.#driver.state, isFit);
        if (successor !== undefined) this.#driver.give({ kind: "transfer", to: successor });
      },
      onFatal,
    });
  }

  #onSlowDisk(): void {
    this.#engine.preference.onSlowDisk();
    this.#watch.handOver();
  }

  #onEntryApplied(entry: Entry, outcome: CommandOutcome | undefined): void {
    // Per entry: the one after a rise of the feature level may already use that level.
    this.#engine.onApplied();
    this.#watch.onApplied(entry.index);
    this.#proposals.settle(entry.index, entry.term, outcome);
  }

  #onAppliedUpTo(index: LogIndex): void {
    this.#engine.onApplied();
    this.#reads.applied(index);
    this.#appliedListeners.notify();
  }

  #membershipEngine(onFatal: (error: unknown) => void): MembershipEngine {
    const { storage, timing, peers, addresses, promotion, ...parts } = this.#deps;
    return new MembershipEngine({
      ...parts,
      featureLevel: parts.featureLevel ?? ownFeatureLevel,
      identity: storage.identity,
      directory: storage.directory,
      incarnation: this.#incarnation,
      ownAddresses: addresses,
      given: new Map(peers.map(({ id, address }) => [id, address])),
      store: this.#store,
      pause: (ms) => pause(ms),
      electionTimeoutMs: timing.electionTicks * timing.tickMs,
      promotion: promotion ?? promotionSettings,
      state: () => this.#driver.state,
      reports: () => this.peerReports(),
      reportTo: this.#watch.reportTo.bind(this.#watch),
      isLeading: () => this.leadership().kind === "leader",
      give: this.#give,
      readBarrier: (options) => this.readBarrier(options),
      propose: (command, options) => this.propose(command, options),
      proposeChange: (command, options) => this.#proposer.proposeChange(command, options),
      onFatal,
    });
  }
}
