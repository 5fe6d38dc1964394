// Starts the node's Raft member, and logs its events. With an empty data directory it bootstraps or
// joins a region, as configured. A node configured for neither has lost its data, and must not
// restart as if it never had any.
import { randomInt } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { ConfigurationError } from "../base/configuration-error.ts";
import type { Clock } from "../base/clock.ts";
import { RefusedError, refuseCall } from "../contract/errors/errors.ts";
import { joinRegion, type KnownPeers } from "../core/consensus/membership/join-region.ts";
import { NodeRemovedError } from "../core/consensus/membership/region-membership.ts";
import type { PeerCertificates } from "../core/consensus/peers/peer-identity.ts";
import type { Log } from "../core/observability/log.ts";
import { votersOnly, type Configuration as Members } from "../core/raft/configuration.ts";
import { holdsData } from "../core/storage/watermark-file.ts";
import type { Configuration } from "./config/config.ts";
import { systemEntropy } from "../base/entropy.ts";
import { compactionLimits } from "../core/consensus/runtime/compaction.ts";
import { RaftNode } from "../core/consensus/runtime/raft-node.ts";
import { ownFeatureLevel } from "../core/machine/feature-level.ts";
import { diskSizeAt, type SpaceSettings } from "../core/storage/disk-space.ts";
import { markOfLimits } from "./config/sections.ts";
import { earliestExpiry } from "./certificates/live-certificates.ts";
import { LruCache } from "../base/lru-cache.ts";
import type { RecoveryWindowsDeps } from "../core/services/jobs/recovery-windows.ts";
import { memoryPlan } from "../base/memory-plan.ts";
import type { NodeContext } from "./node-context.ts";
import type { ReceivedRequest, ForwardedResponse } from "../core/consensus/raft-group.ts";
import { quotedCommand } from "../contract/commands/remedy.ts";

interface Beginning {
  /** The initial Raft membership, used only if the data directory is new. */
  readonly founders: Members;
  /** Peer addresses to try in addition to those in the stored membership. */
  readonly peers: KnownPeers;
}

export interface StartDeps {
  readonly configuration: Configuration;
  readonly certificates: PeerCertificates;
  readonly log: Log;
  readonly clock: Clock;
}

/**
 * Resolves when the node may open its data: immediately, or once the region has accepted its join.
 *
 * Throws `ConfigurationError` if an empty node may neither bootstrap nor join, or if its join token
 * is definitively rejected; `NodeRemovedError` if its ID belongs to a removed node.
 */
export async function foundOrJoin(deps: StartDeps): Promise<Beginning> {
  const { configuration, log, clock } = deps;
  const { start, dataDir, nodeId, lastSeen } = configuration;
  // Also needed if data exists: an interrupted initialization is repeated with this membership.
  const founders = votersOnly(start?.kind === "found" ? [nodeId] : []);
  if (holdsData(dataDir)) {
    return { founders, peers: lastSeen.map(({ id, peer }) => ({ id, address: peer })) };
  }
  requireBeginning(configuration, clock.now());
  if (start?.kind !== "join") {
    log.notice("Bootstrapping a new region");
    return { founders, peers: [] };
  }
  log.notice("Joining the region");
  return { founders, peers: await join(deps, start) };
}

/** Throws `ConfigurationError` if the node has no data, and may neither bootstrap nor join. */
export function requireBeginning(configuration: Configuration, now: number): void {
  const { start, dataDir } = configuration;
  if (holdsData(dataDir)) return;
  if (start === undefined) {
    throw new ConfigurationError(
      `The data directory ${dataDir} is empty, and the configuration does not say how to start. ` +
        `A node that lost its data must join under a new ID: run ${quotedCommand("cluster add")}. To bootstrap ` +
        'a new region, set "start": {"kind": "found", "until": "..."}',
    );
  }
  if (start.kind === "found") requireTimely(configuration, start.until, now);
}

/** The deadline keeps a node that lost its data from bootstrapping an existing region again. */
function requireTimely({ dataDir }: Configuration, until: string | undefined, now: number): void {
  if (until !== undefined && now < Date.parse(until)) return;
  const problem = until === undefined ? "has no deadline" : `expired at ${until}`;
  throw new ConfigurationError(
    `The data directory ${dataDir} is empty, and the setting to bootstrap a region ${problem}. A ` +
      `node that lost its data must join under a new ID: run ${quotedCommand("cluster add")}. If the region ` +
      'does not exist yet, set "until" in "start" to a time in the future',
  );
}

async function join(
  { configuration, certificates, log, clock }: StartDeps,
  { token, through }: Extract<Configuration["start"], { readonly kind: "join" }>,
): Promise<KnownPeers> {
  const { clusterId, region, nodeId, listen, advertise } = configuration;
  try {
    return await joinRegion({
      identity: { clusterId, region, nodeId },
      certificates,
      token,
      through,
      addresses: advertise ?? listen,
      monotonicMs: () => clock.monotonicMs(),
      deadlineMs: Infinity,
      pause: (ms) => pause(ms),
      draw: () => randomInt(1_000) / 1_000,
      onTrouble: (address, reason) => {
        log.warn("Failed to join the region; retrying", { address, reason });
      },
    });
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    if (error.refusal.code === "node_removed") throw new NodeRemovedError(nodeId);
    throw new ConfigurationError(
      `${nodeId} cannot join ${region}: ${error.message} Get a new join token with ${quotedCommand("cluster add")}`,
      { cause: error },
    );
  }
}

/** What Raft needs of the layers above it. */
export interface RaftServices {
  readonly isLocked: () => boolean;
  readonly onForwarded: (request: ReceivedRequest) => Promise<ForwardedResponse>;
  readonly requireLiveToken: NonNullable<Parameters<typeof RaftNode.start>[0]["requireLiveToken"]>;
}

function notServing(): never {
  throw refuseCall("no_leader", {});
}

/** A member votes and replicates as soon as its data is open. It serves peers from `attach` on. */
export async function startRaft(
  { configuration, log, clock, metrics, onFatal, certificates: all }: NodeContext,
  onProgress: () => void,
): Promise<{ readonly raft: RaftNode; readonly attach: (services: RaftServices) => void }> {
  let above: RaftServices = {
    isLocked: () => true,
    onForwarded: notServing,
    requireLiveToken: notServing,
  };
  const { clusterId, region, nodeId, listen, advertise } = configuration;
  const certificates = all.peer;
  const { founders, peers } = await foundOrJoin({ configuration, certificates, log, clock });
  const raft = await RaftNode.start({
    onFatal,
    onProgress,
    isLocked: () => above.isLocked(),
    onForwarded: (request) => above.onForwarded(request),
    requireLiveToken: (digest) => {
      above.requireLiveToken(digest);
    },
    ...raftNotices(log),
    storage: {
      directory: configuration.dataDir,
      identity: { clusterId, region, nodeId },
      founders,
      now: clock.now(),
      memory: memoryPlan(configuration.memoryMiB),
    },
    peers,
    listenAddress: listen.peer,
    addresses: advertise ?? listen,
    site: configuration.site,
    preferLeader: configuration.preferLeader,
    promotion: configuration.promotion,
    featureLevel: Math.min(configuration.maxFeatureLevel ?? Infinity, ownFeatureLevel),
    certificates,
    certificateExpiresAt: () => earliestExpiry(all),
    timing: configuration.raft,
    compaction: compactionLimits,
    commonSettings: markOfLimits(configuration.limits),
    space: { settings: spaceSettings(configuration.disk), sizeAt: diskSizeAt },
    clock,
    entropy: systemEntropy,
    onSynced: metrics.observeSync,
    onPeerTooLong: () => {
      metrics.countLimit("peer_message_bytes");
    },
  });
  return { raft, attach: (services) => void (above = services) };
}

function spaceSettings({ reserveMiB, lowSpaceMiB }: Configuration["disk"]): SpaceSettings {
  return { reserveBytes: reserveMiB * 1_048_576, lowBytes: lowSpaceMiB * 1_048_576 };
}

type Notices = Pick<
  Parameters<typeof RaftNode.start>[0],
  | "onClockBehind"
  | "onClockSkew"
  | "onOtherSettings"
  | "onPeerRefused"
  | "onInternalError"
  | "onSpace"
  | "onHandshakeFailure"
>;

/** Peers reconnect ten times a second, so each cause is logged once a minute. */
const repeatAfterMs = 60_000;

function raftNotices(log: Log): Notices {
  const loggedAt = new LruCache<string, number>(256);
  const warnOfPeer = (message: string) => (reason: string) => {
    const now = performance.now();
    if (now - (loggedAt.get(reason) ?? -Infinity) < repeatAfterMs) return;
    loggedAt.set(reason, now);
    log.warn(message, { reason });
  };
  return {
    onHandshakeFailure: warnOfPeer(
      "A TLS handshake with a peer failed: check tls.peer on both nodes",
    ),
    onClockBehind: (ms) => {
      log.warn(
        "This node's clock is behind the region's time, which slows until the clock catches up",
        {
          reason: `a clock was fast, or this one is slow, by ${Math.round(ms / 1_000)} s`,
        },
      );
    },
    onClockSkew: (member, skewMs) => {
      if (skewMs === undefined) {
        log.notice("A member's clock agrees with the region's again", {
          reason: `node "${member}"`,
        });
        return;
      }
      const skew = `${Math.round(Math.abs(skewMs) / 1_000)} s ${skewMs > 0 ? "ahead of" : "behind"}`;
      log.warn("Clock skew detected; the region follows the time that a majority has reached", {
        reason: `node "${member}" is ${skew} that time; check time synchronization on all members`,
      });
    },
    onOtherSettings: (node) => {
      log.warn("The nodes of this region have different limits; the leader's limits apply", {
        reason: `node "${node}" is configured differently; set the same "limits" on every node`,
      });
    },
    onPeerRefused: warnOfPeer("Rejected a peer connection"),
    onInternalError: (error) => {
      log.error("A request from a peer failed", { error });
    },
    onSpace: (space) => {
      if (space === "low") {
        log.warn("This node is low on disk space and accepts no new data: free or add space");
      } else log.notice("This node has disk space again");
    },
  };
}

export function recoveryWindowsOf({ regionClock }: RaftNode, log: Log): RecoveryWindowsDeps {
  return {
    isTimeConfirmed: () => regionClock.isConfirmed(),
    onTimeGap: (ms) => {
      log.warn("Time passed that no second clock confirms; purges wait that much longer", {
        reason: `${Math.round(ms / 1_000)} s of downtime, or a step of the clock`,
      });
    },
  };
}
