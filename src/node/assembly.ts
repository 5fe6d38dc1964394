// Builds a node from its configuration, from the bottom up: Raft and its storage, the audit trail,
// the keyring, the services, the features of the list, the listeners. It closes in the opposite
// order.
import { features as allFeatures } from "./features.ts";
import type { ServiceDeps } from "../core/services/deps.ts";
import { type NodeParts, type Feature, extensionsOf } from "../core/feature/feature.ts";
import type { Configuration } from "./config/config.ts";
import type { NodeHost, AssembledNode, NodeContext } from "./node-context.ts";
import { openKeyringService } from "./open-keyring-service.ts";
import { followedAdministrator } from "./administrator.ts";
import { nodeCertificates } from "./certificates/live-certificates.ts";
import { NodeMetrics } from "../core/observability/node-metrics.ts";
import { startRaft, type RaftServices } from "./start-raft.ts";
import { openNodeAudit } from "./node-audit.ts";
import { systemEntropy } from "../base/entropy.ts";
import { RunningFeatures } from "../core/feature/running-features.ts";
import { addNodeMetrics } from "./metrics.ts";
import { handleJobErrors } from "./job-errors.ts";
import { jobMetrics } from "./job-metrics.ts";
import { openListeners } from "./listeners.ts";
import type { OpenedNode } from "./node-status.ts";
import type { Extensions } from "../core/services/extensions.ts";
import { servicesOn } from "./node-services.ts";
import { nodeCaller } from "../core/services/node-caller.ts";
import { Dispatcher } from "../core/services/dispatch/dispatcher.ts";
import { nodeHealth } from "./node-health.ts";
import { consoleSettingsOf, grpcPortOf } from "./console-settings.ts";
import { encodeSettings } from "./config/region-settings.ts";
import { requireLiveJoinToken } from "../core/services/cluster/join-tokens.ts";
import { makeRoomToStart } from "./audit-retention.ts";
import { requireStartable } from "./start-check.ts";
import { RecoveryToken } from "./recovery-token.ts";

export interface RunningNode {
  readonly services: ServiceDeps;
  readonly providedBy: NodeParts["providedBy"];
  /** Reloads the certificates immediately, without waiting for the periodic reload. */
  reloadCertificates(): void;
  /** Gives calls in flight `graceMs` to finish, then closes everything. */
  close(graceMs: number): Promise<void>;
}

const backgroundGraceMs = 1_500;

/**
 * Starts a node. Throws `ConfigurationError`, `UnsealKeyFileError`, `CorruptionError`,
 * `IdentityMismatchError`, or `TemporaryFailure` if an address is in use.
 */
export async function startNode(
  configuration: Configuration,
  host: NodeHost,
  list: readonly Feature<AssembledNode>[] = allFeatures,
): Promise<RunningNode> {
  const { log } = host;
  await requireStartable(configuration, { now: host.clock.now(), env: host.env });
  const administrator = followedAdministrator(configuration, log);
  const context = createContext(configuration, host);
  const { certificates, metrics } = context;
  const progress = new Progress();
  await makeRoomToStart(context);
  const { raft, attach } = await startRaft(context, progress.notify);
  // Opened after Raft, because the lock on the data directory also protects the audit trail.
  const audit = await openNodeAudit({ ...context, raft, entropy: systemEntropy });
  const recoveryToken = new RecoveryToken({ ...context, view: raft.view, trail: audit });
  const {
    keys,
    nextStart,
    close: closeKeys,
  } = await openKeyringService({
    ...context,
    recoveryToken,
    group: raft,
    onOrder: (order, outcome) => {
      audit.recordOrder(order, outcome);
      progress.notify();
    },
  });

  const features = new RunningFeatures();
  const node = assemble({ ...context, raft, keys, nextStart, audit, features }, extensionsOf(list));
  features.start(list, node);
  attach(servicesForRaft(node, features));
  const stopSampling = addNodeMetrics(metrics, {
    ...node,
    node: raft,
    nodeId: configuration.nodeId,
    features,
  });
  for (const metric of [...jobMetrics(context.jobs), ...features.all("metrics").flat()]) {
    metrics.add(metric);
  }
  log.notice("The node's data is verified", { reason: `applied up to ${raft.status().applied}` });
  await features.listen();
  progress.follow(poller(node, features));
  const listeners = await openListeners({ ...node, features }, recoveryToken.addTo(administrator));
  progress.follow(listeners.poll);

  return {
    services: node.services,
    providedBy: features.providedBy,
    reloadCertificates: () => {
      certificates.look();
    },
    close: async (graceMs) => {
      stopSampling();
      certificates.close();
      await features.beforeStop();
      await raft.resign();
      await listeners.close(graceMs);
      // Without a quorum, as on the last node to stop, jobs would wait out deadlines of up to 30 s.
      const cutOff = setTimeout(raft.stopWaiting.bind(raft), backgroundGraceMs);
      await features.stop("close");
      clearTimeout(cutOff);
      await closeKeys();
      await audit.close();
      await features.stop("finish");
      await raft[Symbol.asyncDispose]();
    },
  };
}

function createContext(configuration: Configuration, host: NodeHost): NodeContext {
  return {
    ...host,
    configuration,
    certificates: nodeCertificates(configuration, host),
    metrics: new NodeMetrics(),
    ...handleJobErrors(host),
    jobs: [],
  };
}

/** Entries were applied, or the leadership or the seal may have changed. */
class Progress {
  readonly #followers: (() => void)[] = [];

  readonly notify = (): void => {
    for (const follower of this.#followers) follower();
  };

  /** Calls `follower` now, and on all later progress. */
  follow(follower: () => void): void {
    this.#followers.push(follower);
    follower();
  }
}

function assemble(opened: NodeContext & OpenedNode, extensions: Extensions): AssembledNode {
  const { features, ...rest } = opened;
  const { configuration, raft, keys, audit } = rest;
  const services = servicesOn({
    configuration,
    certificates: rest.certificates,
    raft,
    keys,
    trail: audit,
    extensions,
  });
  return {
    ...rest,
    services,
    caller: (options) => nodeCaller(services, configuration.nodeId, options),
    dispatcher: new Dispatcher(services, features.handlers),
    health: nodeHealth(opened),
    providedBy: features.providedBy,
    consoleSettings: consoleSettingsOf({ ...opened, services }),
    grpcPort: grpcPortOf(configuration),
    regionSettings: encodeSettings(configuration),
  };
}

function poller(
  { raft, keys, audit, jobs, onJobError }: AssembledNode,
  features: RunningFeatures,
): () => void {
  const polls = features.all("poll");
  // Raft calls the poller as it applies entries, and would stop the node for any error.
  const attempt = (poll: () => void): void => {
    try {
      poll();
    } catch (error) {
      onJobError(error, "poll");
    }
  };
  return () => {
    keys.poll().catch((error: unknown) => {
      onJobError(error, "unsealing");
    });
    for (const job of jobs) attempt(job.poll.bind(job));
    for (const poll of polls) attempt(poll);
    audit.poll(raft, keys);
  };
}

function servicesForRaft(
  { keys, services, dispatcher }: AssembledNode,
  features: RunningFeatures,
): RaftServices {
  const servers = features.all("servePeer");
  return {
    isLocked: () => keys.keyring() === undefined,
    requireLiveToken: (digest) => {
      requireLiveJoinToken(services, digest);
    },
    onForwarded: (request) => {
      for (const serve of servers) {
        const response = serve(request);
        if (response !== undefined) return response;
      }
      return dispatcher.serveForwarded(request);
    },
  };
}
