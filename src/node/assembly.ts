// Builds a whole node from its configuration, from the bottom up: Raft and its data, the audit
// trail, the keyring, services, wires. Only this file knows every part. Closing goes the other way
// round.
import { systemClock } from "../base/clock.ts";
import { systemEntropy } from "../base/entropy.ts";
import { refuseCall } from "../contract/errors/errors.ts";
import { compactionLimits } from "../consensus/runtime/compaction.ts";
import type { ForwardedAnswer, ReceivedRequest } from "../consensus/raft-group.ts";
import { RaftNode } from "../consensus/runtime/raft-node.ts";
import { ownFeatureLevel } from "../machine/feature-level.ts";
import type { Log } from "../observability/log.ts";
import { NodeMetrics } from "../observability/node-metrics.ts";
import { diskSizeAt, type SpaceSettings } from "../storage/disk-space.ts";
import { Dispatcher } from "../services/dispatch/dispatcher.ts";
import { startUpkeep } from "../services/upkeep/node-upkeep.ts";
import { answerSealProposal, isSealProposal } from "../services/unsealing/seal-change.ts";
import type { ServiceParts } from "../services/parts.ts";
import { openNodeAudit } from "./audit/node-audit.ts";
import { backupFigures } from "./backups/backup-status.ts";
import { backupsOf } from "./backups/node-backups.ts";
import { loadAdministrator, loadFirstStart, type Configuration } from "./config/config.ts";
import { foundOrJoin } from "./found-or-join.ts";
import { enrollNode, isEnrollment } from "./certificates/enrollment.ts";
import { ManagedCertificates } from "./certificates/managed-certificates.ts";
import { nodeCertificates, requirePeerIdentity } from "./certificates/node-certificates.ts";
import { administratorCredentials } from "../api/auth/credentials.ts";
import { markOfLimits } from "./config/limits-section.ts";
import { addNodeFigures } from "./metrics/node-figures.ts";
import { handlersOf, servicesOn } from "./node-services.ts";
import { raftNotices, recoveryWindowsOf } from "./raft-notices.ts";
import { nodeRegions } from "./open-regions.ts";
import { checkKeyFiles, openKeyringService } from "./open-keyring-service.ts";
import { startRotations } from "./rotation-section.ts";
import type { Parts, Surroundings } from "./node-parts.ts";
import { openListeners } from "./listeners.ts";

const backgroundGraceMs = 1_500;

export interface RunningNode {
  readonly services: ServiceParts;
  readonly managedCertificates: Pick<ManagedCertificates, "isCurrent">;
  /** Looks for new certificates at once, and not only every few seconds. */
  lookForCertificates(): void;
  /** Lets calls under way end for `graceMs`, then closes everything. */
  close(graceMs: number): Promise<void>;
}

/**
 * Starts a node. Throws what keeps it from starting: `ConfigurationError`, `UnsealKeyFileError`,
 * `CorruptionError`, `IdentityMismatchError`, or an address that is taken.
 *
 * `onFatal` is told once when the node must stop while it runs.
 */
export async function startNode(
  configuration: Configuration,
  log: Log,
  onFatal: (error: unknown) => void,
): Promise<RunningNode> {
  const clock = systemClock;
  checkKeyFiles(configuration);
  const { account, administratorFile } = configuration;
  const administrator = administratorCredentials(
    administratorFile === undefined
      ? undefined
      : { ...loadAdministrator(administratorFile), account },
  );
  const certificates = nodeCertificates(configuration, { log, clock });
  requirePeerIdentity(configuration, certificates.peer);
  const metrics = new NodeMetrics();
  const around: Surroundings = { configuration, log, clock, certificates, metrics, onFatal };
  const parts = await startParts(around);
  addNodeFigures(metrics, { ...parts, certificates, clock });
  for (const figure of backupFigures({ ...around, ...parts })) metrics.add(figure);
  const listeners = await openListeners({ ...around, ...parts }, administrator);
  const managedCertificates = new ManagedCertificates({ ...around, services: parts.services });
  return {
    services: parts.services,
    managedCertificates,
    lookForCertificates: () => {
      certificates.look();
    },
    close: async (graceMs) => {
      certificates.close();
      await managedCertificates.close();
      await parts.node.resign();
      await listeners.close(graceMs);
      // Without a quorum, as on the last node to stop, jobs would wait out deadlines of up to 30 s.
      const cutOff = setTimeout(parts.node.stopWaiting.bind(parts.node), backgroundGraceMs);
      const jobs = [parts.regions, parts.upkeep, parts.rotations, parts.schedule];
      await Promise.all(jobs.map(async (job) => job?.close()));
      clearTimeout(cutOff);
      await parts.closeKeys();
      await parts.audit.close();
      await parts.node[Symbol.asyncDispose]();
    },
  };
}

async function startParts(around: Surroundings): Promise<Parts> {
  const { configuration, log, onFatal } = around;
  const { nodeId, firstStartFile } = configuration;
  // eslint-disable-next-line prefer-const -- the callbacks below may come before it is there
  let running: Parts | undefined;
  let tellServing: (serving: boolean) => void = () => undefined;

  const onProgress = (): void => {
    if (running === undefined) return;
    const { node, keys, upkeep, rotations, regions } = running;
    keys.poll().catch(onFatal);
    for (const job of [upkeep, rotations, running.schedule]) job?.poll();
    audit.poll(node, keys);
    regions.poll();
    tellServing(keys.status().kind === "open" && node.status().leader !== undefined);
  };
  const node = await startRaft(around, {
    onFatal,
    onProgress,
    isLocked: () => running?.keys.keyring() === undefined,
    onForwarded: (request) => answerForwarded(configuration, running, request),
  });
  // The lock on the data is the lock on the trail.
  const audit = await openNodeAudit({ ...around, entropy: systemEntropy });
  const { keys, close: closeKeys } = await openKeyringService({
    ...around,
    group: node,
    onOrder: (order, outcome) => {
      audit.tellOrder(order, outcome);
      onProgress();
    },
  });
  const services = servicesOn({ configuration, clock: node.regionClock, node, keys, trail: audit });
  const regions = nodeRegions({ ...around, certificates: around.certificates.peer, services });
  const handlers = { ...handlersOf(services), ...regions.handlers };
  const dispatcher = new Dispatcher(services, handlers);
  running = {
    node,
    keys,
    closeKeys,
    services,
    dispatcher,
    ...backupsOf(around, { node, services }),
    regions,
    audit,
    upkeep: startUpkeep({
      services,
      dispatcher,
      nodeId,
      onFatal,
      ...recoveryWindowsOf(node, log),
      audit: { ...audit, sign: (signer) => audit.sign(signer, node.status().applied) },
      firstStart: firstStartFile === undefined ? undefined : () => loadFirstStart(firstStartFile),
    }),
    rotations: startRotations({ configuration, services, log, onFatal }),
    onServing: (callback) => {
      tellServing = callback;
      onProgress();
    },
  };
  log.notice("The node's data is whole", { reason: `applied up to ${node.status().applied}` });
  await regions.open(dispatcher);
  onProgress();
  return running;
}

/** A request that a member sent to this node as its leader. */
function answerForwarded(
  configuration: Configuration,
  running: Parts | undefined,
  request: ReceivedRequest,
): Promise<ForwardedAnswer> {
  if (running === undefined) throw refuseCall("no_leader", {});
  if (isEnrollment(request)) return enrollNode(configuration, running.services, request);
  return isSealProposal(request)
    ? answerSealProposal(running.node, request)
    : running.dispatcher.serveForwarded(request);
}

type RaftCallbacks = Pick<
  Parameters<typeof RaftNode.start>[0],
  "onFatal" | "onProgress" | "isLocked" | "onForwarded"
>;

async function startRaft(
  { configuration, log, clock, metrics, certificates: { peer: certificates } }: Surroundings,
  callbacks: RaftCallbacks,
): Promise<RaftNode> {
  const { clusterId, region, nodeId, listen, advertise } = configuration;
  const { founders, peers } = await foundOrJoin({ configuration, certificates, log, clock });
  return RaftNode.start({
    ...callbacks,
    ...raftNotices(log),
    storage: {
      directory: configuration.dataDir,
      identity: { clusterId, region, nodeId },
      founders,
      now: clock.now(),
    },
    peers,
    listenAddress: listen.peer,
    addresses: advertise ?? listen,
    promotion: configuration.promotion,
    featureLevel: Math.min(configuration.maxFeatureLevel ?? Infinity, ownFeatureLevel),
    certificates,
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
}

function spaceSettings({ reserveMiB, lowSpaceMiB }: Configuration["disk"]): SpaceSettings {
  return { reserveBytes: reserveMiB * 1_048_576, lowBytes: lowSpaceMiB * 1_048_576 };
}
