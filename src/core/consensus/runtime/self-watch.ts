// A node's self-checks: free disk space, its state digest and settings against those of its peers,
// and the scrub. They take no part in consensus; they stop a node that cannot be trusted.
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Clock } from "../../../base/clock.ts";
import type { LogIndex, NodeId } from "../../../base/ids.ts";
import { packageVersion } from "../../../base/package-folder.ts";
import type { Command } from "../../machine/command.ts";
import { type Configuration, members } from "../../raft/configuration.ts";
import { CorruptionError, LostEntriesError } from "../../storage/codecs/corruption.ts";
import type { DiskSpace, Space } from "../../storage/disk-space.ts";
import { distrust } from "../../storage/watermark-file.ts";
import type { NodeStore } from "../../storage/node-store.ts";
import { Pace, type PaceDeps, scrubFiles } from "../../storage/scrub.ts";
import type { OpenOptions } from "../../storage/recovery.ts";
import { hasSameBytes } from "../../../base/bytes.ts";
import { Checkpoints, describeDivergence, isCheckpoint } from "./checkpoints.ts";
import { RegionClock, type RegionClockDeps } from "./region-clock.ts";
import { RegionSpace } from "./region-space.ts";
import type { PeerReport } from "../peers/peer-codec.ts";

export interface WatchSettings {
  /** The interval between reports to peers, and between disk checks. */
  readonly everyMs: number;
  /** How long voters whose states differ wait for the other voters to report before stopping. */
  readonly graceMs: number;
  readonly scrub: ScrubSettings;
}

export interface ScrubSettings {
  readonly bytesPerSecond: number;
  /** From the start of the node to the first pass, and from the end of one pass to the next. */
  readonly firstMs: number;
  readonly everyMs: number;
}

export const usualWatch: WatchSettings = {
  everyMs: 1_000,
  graceMs: 10_000,
  // The first pass can wait: startup has just checked the files, the log and the state.
  scrub: { bytesPerSecond: 8 * 1024 * 1024, firstMs: 3_600_000, everyMs: 3_600_000 },
};

export interface SelfWatchDeps {
  readonly self: NodeId;
  readonly store: NodeStore;
  readonly directory: string;
  /** Absent if the disk is not monitored. */
  readonly disk: DiskSpace | undefined;
  readonly settings: WatchSettings;
  readonly send: (to: NodeId, report: PeerReport, sizeBytes: number) => void;
  readonly monotonicMs: () => number;
  readonly clock: Clock;
  readonly onClockSkew: RegionClockDeps["onSkew"];
  /** Whether this node is sealed: it lacks the region's keys. */
  readonly isLocked: () => boolean;
  readonly certificateExpiresAt?: WatchedNode["certificateExpiresAt"];
  /** Transfers leadership, if held, to a node that passes `isFit`: this one is a poor leader. */
  readonly onBetterLeader: (isFit: (node: NodeId) => boolean) => void;
  readonly onSpace: (space: Space) => void;
  readonly commonSettings: CommonSettings;
  /** Receives `CorruptionError` and `DiskError`. */
  readonly onFatal: (error: unknown) => void;
}

/**
 * The state rows verified before a node serves: a few seconds' worth. A larger store is verified
 * right after startup instead.
 */
export const walkedAtStart = 50_000;

/** Faster than a scrub, because a row that vanished goes undetected until the walk ends. */
const walkPace = { bytesPerSecond: 64 * 1024 * 1024, cpuFraction: 0.25 };

/** The approximate size of a report. */
const reportBytes = 256;
/** A member counts as unreachable after missing this many reports. */
const missedReports = 3;

/** The options of the node that concern its self-checks. */
export interface WatchedNode {
  readonly storage: OpenOptions;
  readonly clock: Clock;
  readonly watch?: WatchSettings | undefined;
  /** Whether this node is sealed (lacks the region's keys), so that another should lead. */
  readonly isLocked?: (() => boolean) | undefined;
  /** The earliest expiry of this node's certificates, for its reports. */
  readonly certificateExpiresAt?: (() => number) | undefined;
  /** Called when the disk becomes nearly full, and when it recovers. */
  readonly onSpace?: ((space: Space) => void) | undefined;
  /** A fingerprint of the settings that should be identical on all nodes of a region. */
  readonly commonSettings?: Uint8Array | undefined;
  /** Called with a node whose `commonSettings` differ from this node's. */
  readonly onOtherSettings?: ((node: NodeId) => void) | undefined;
  readonly onClockSkew?: RegionClockDeps["onSkew"];
}

type InsideOfNode = Pick<SelfWatchDeps, "store" | "disk" | "send" | "onBetterLeader" | "onFatal">;

export class SelfWatch {
  readonly regionClock: RegionClock;
  readonly #deps: SelfWatchDeps;
  readonly #checkpoints: Checkpoints;
  readonly #space: RegionSpace;
  /** Each peer's latest report. A peer without one is dead or new. */
  readonly #reports = new Map<NodeId, { readonly report: PeerReport; readonly atMs: number }>();
  readonly #ending = new AbortController();
  #timer: NodeJS.Timeout | undefined;
  #checking: Promise<void> = Promise.resolve();
  #scrubbing: Promise<void> = Promise.resolve();

  private constructor(deps: SelfWatchDeps) {
    this.#deps = deps;
    const { self, clock, onClockSkew: onSkew } = deps;
    const voters = (): ReadonlySet<NodeId> => this.#configuration().voters;
    this.regionClock = new RegionClock({ self, clock, voters, onSkew });
    this.#checkpoints = new Checkpoints(deps.self, deps.settings.graceMs);
    this.#space = new RegionSpace(deps.self);
    this.#space.note(deps.disk?.space ?? "enough");
    this.onApplied(deps.store.state.appliedIndex);
  }

  static of(
    { storage, clock, watch, isLocked, onSpace, ...node }: WatchedNode,
    inside: InsideOfNode,
  ): SelfWatch {
    return new SelfWatch({
      ...inside,
      self: storage.identity.nodeId,
      directory: storage.directory,
      settings: watch ?? usualWatch,
      monotonicMs: () => clock.monotonicMs(),
      clock,
      onClockSkew: node.onClockSkew,
      certificateExpiresAt: node.certificateExpiresAt,
      isLocked: () => isLocked?.() === true,
      onSpace: (space) => onSpace?.(space),
      commonSettings: new CommonSettings(node.commonSettings ?? new Uint8Array(), (other) =>
        node.onOtherSettings?.(other),
      ),
    });
  }

  /** The free space on this node's own disk. */
  get space(): Space {
    return this.#space.own;
  }

  start(): void {
    const round = (): void => {
      const check = this.#check().catch((error: unknown) => {
        if (!this.#ending.signal.aborted) this.#deps.onFatal(error);
      });
      this.#checking = this.#checking.then(() => check);
    };
    round();
    this.#timer = setInterval(round, this.#deps.settings.everyMs);
    this.#scrubbing = this.#scrubOnAndOn();
  }

  /** Resolves when the scrub no longer reads the store, and no check writes the reserve file. */
  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#ending.abort();
    await Promise.all([this.#scrubbing, this.#checking]);
  }

  /** Must be called while the entry at `index` is the last one applied to the state. */
  onApplied(index: LogIndex): void {
    if (!isCheckpoint(index)) return;
    const { digest } = this.#deps.store.state.applied;
    this.#checkpoints.note({ index, digest });
  }

  /** Records a member's status report, and stops this node if its state has diverged. */
  take(from: NodeId, report: PeerReport): void {
    const { space, checkpoints, commonSettings, wallClockMs } = report;
    this.regionClock.record(from, wallClockMs);
    this.#deps.commonSettings.take(from, commonSettings);
    this.#reports.set(from, { report, atMs: this.#deps.monotonicMs() });
    this.#space.take(from, space);
    this.#checkpoints.take(from, checkpoints);
    this.#compare();
  }

  /** Whether the leader must reject the command for lack of disk space. */
  refuses(command: Command): boolean {
    return this.#space.refuses(command, this.#configuration());
  }

  recentReports(): ReadonlyMap<NodeId, PeerReport> {
    const { monotonicMs, settings } = this.#deps;
    const sinceMs = monotonicMs() - missedReports * settings.everyMs;
    const recent = [...this.#reports].filter(([, { atMs }]) => atMs >= sinceMs);
    return new Map(recent.map(([node, { report }]) => [node, report]));
  }

  #isPeerLocked(node: NodeId): boolean | undefined {
    return this.#reports.get(node)?.report.isLocked;
  }

  #configuration(): Configuration {
    return this.#deps.store.state.configuration();
  }

  async #check(): Promise<void> {
    const everyone = members(this.#configuration());
    this.reportTo(everyone);
    this.regionClock.check(everyone);
    this.#compare();
    const before = this.#space.own;
    const { disk, onSpace, onBetterLeader } = this.#deps;
    const now = (await disk?.look()) ?? "enough";
    if (this.#ending.signal.aborted) return;
    this.#space.note(now);
    if (now !== before) onSpace(now);
    // Sealing outranks low space, or a sealed node and a full one would trade leadership forever.
    if (this.#deps.isLocked()) onBetterLeader((node) => this.#isPeerLocked(node) === false);
    else if (now === "low" && this.#space.hasQuorumRoom(this.#configuration())) {
      this.handOver();
    }
  }

  /** Transfers leadership, but not to a sealed or low-space node, which would pass it on. */
  handOver(): void {
    const isFit = (node: NodeId): boolean =>
      !this.#space.isLow(node) && this.#isPeerLocked(node) !== true;
    this.#deps.onBetterLeader(isFit);
  }

  reportTo(peers: Iterable<NodeId>): void {
    const { self, send, clock } = this.#deps;
    const report = {
      space: this.#space.own,
      isLocked: this.#deps.isLocked(),
      checkpoints: this.#checkpoints.latest(),
      commonSettings: this.#deps.commonSettings.own,
      wallClockMs: clock.now(),
      version: packageVersion(),
      certificateExpiresAt: this.#deps.certificateExpiresAt?.(),
    };
    for (const peer of peers) {
      if (peer !== self) send(peer, report, reportBytes);
    }
  }

  #compare(): void {
    const { voters } = this.#configuration();
    const found = this.#checkpoints.verdict(voters, this.#deps.monotonicMs());
    if (found === undefined) return;
    const sentence = describeDivergence(found);
    this.#stopForGood(new CorruptionError(`the state after entry ${found.index}`, sentence));
  }

  /** Marks the data as untrusted and stops. Without the mark, a restart would serve it again. */
  #stopForGood(error: CorruptionError): void {
    const { directory, onFatal } = this.#deps;
    try {
      distrust(directory, error.found);
    } finally {
      onFatal(error);
    }
  }

  /** Marks corrupt data as untrusted: the files may be well formed, so a restart could miss it. */
  async #distrustOnDamage(check: Promise<unknown>): Promise<void> {
    const { directory } = this.#deps;
    try {
      await check;
    } catch (error) {
      if (error instanceof CorruptionError) distrust(directory, `${error.found} (${error.where})`);
      throw error;
    }
  }

  async #scrubOnAndOn(): Promise<void> {
    const { store, directory, monotonicMs, settings, onFatal } = this.#deps;
    const { bytesPerSecond, firstMs, everyMs } = settings.scrub;
    const { signal } = this.#ending;
    const wait = (ms: number): Promise<void> => pause(ms, undefined, { signal });
    const paced = (pace: Pick<PaceDeps, "bytesPerSecond" | "cpuFraction">): Pace =>
      new Pace({ ...pace, monotonicMs, pause: wait });
    try {
      if (!store.isWalked) await this.#distrustOnDamage(store.walk(paced(walkPace)));
      await wait(firstMs);
      while (!signal.aborted) {
        const pace = paced({ bytesPerSecond });
        // Check the files first: LevelDB may abort the process on a damaged table, with no message.
        await scrubFiles(join(directory, "db"), pace);
        await this.#distrustOnDamage(store.scrub(pace));
        await wait(everyMs);
      }
    } catch (error) {
      if (!signal.aborted) onFatal(error);
    }
  }
}

export class CommonSettings {
  /** The fingerprint of this node's settings; empty if none was given. */
  readonly own: Uint8Array;
  readonly #onOther: (node: NodeId) => void;
  readonly #others = new Set<NodeId>();

  constructor(own: Uint8Array, onOther: (node: NodeId) => void) {
    this.own = own;
    this.#onOther = onOther;
  }

  /** Reports a node with different settings once, and again only if they matched in between. */
  take(from: NodeId, theirs: Uint8Array): void {
    const isOther = this.own.length > 0 && theirs.length > 0 && !hasSameBytes(theirs, this.own);
    if (!isOther) this.#others.delete(from);
    else if (!this.#others.has(from)) {
      this.#others.add(from);
      this.#onOther(from);
    }
  }
}

/**
 * Wraps `onFatal` to run once, and marks the data as untrusted after lost entries: the node may
 * have counted toward their quorum, so it must not restart from the same data.
 */
export function endForGood(
  directory: string,
  onFatal: (error: unknown) => void,
): (error: unknown) => void {
  let isOver = false;
  return (error) => {
    if (isOver) return;
    isOver = true;
    try {
      if (error instanceof LostEntriesError) distrust(directory, error.found);
    } finally {
      onFatal(error);
    }
  };
}
