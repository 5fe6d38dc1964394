// Builds a node from its configuration, from the bottom up: Raft and its storage, the audit trail,
// the keyring, services, background jobs, listeners. It closes in the opposite order.
import type { Clock, Later } from "../base/clock.ts";
import { systemEntropy } from "../base/entropy.ts";
import { refuseCall } from "../contract/errors/errors.ts";
import type { ForwardedResponse, ReceivedRequest, WaitOptions } from "../core/consensus/raft-group.ts";
import { RaftNode } from "../core/consensus/runtime/raft-node.ts";
import type { Log } from "../core/observability/log.ts";
import { NodeMetrics } from "../core/observability/node-metrics.ts";
import { consoleHandlers, type ConsoleCredentials } from "../features/sign-in/console-credentials.ts";
import { Dispatcher } from "../core/services/dispatch/dispatcher.ts";
import { MemberQueries, serveDecision } from "../core/services/reports/member-queries.ts";
import { startNodeJobs, type NodeJobs } from "../core/services/jobs/node-jobs.ts";
import { serveSealProposal, isSealProposal } from "../core/services/unsealing/seal-change.ts";
import type { ServiceDeps } from "../core/services/deps.ts";
import { openNodeAudit, type NodeAudit } from "./node-audit.ts";
import { backupMetrics, ScheduledBackups } from "../features/backups/scheduled-backups.ts";
import { loadBootstrapFile, type Configuration } from "./config/config.ts";
import { startRaft, recoveryWindowsOf } from "./start-raft.ts";
import { serveCaConfirmation } from "./certificates/ca-confirmation.ts";
import { enrollNode, isEnrollment } from "./certificates/enrollment.ts";
import { ManagedCertificates } from "./certificates/managed-certificates.ts";
import {
  nodeCertificates,
  requirePeerIdentity,
  type NodeCertificates,
} from "./certificates/live-certificates.ts";
import { followedAdministrator } from "./administrator.ts";
import { addNodeMetrics } from "./metrics.ts";
import { nodeHealth } from "./node-health.ts";
import type { RegionHealth } from "../core/health/region-health.ts";
import { handlersOf, servicesOn } from "./node-services.ts";
import { nodeRegions, type NodeRegions, type RegionsDeps } from "./open-regions.ts";
import { checkKeyFiles, openKeyringService } from "./open-keyring-service.ts";
import { loadPendingUsage, savePendingUsage } from "../features/usage/pending-usage.ts";
import { consoleCredentialsOf } from "./open-console.ts";
import { openListeners } from "./listeners.ts";
import { BackupService } from "../features/backups/create-backup.ts";
import type { KeyringService } from "../core/services/unsealing/keyring-service.ts";
import { RotationScheduler } from "../features/rotation/rotation-scheduler.ts";
import { functionAt } from "../features/rotation/function-at.ts";
import type { RotationEvent } from "../features/rotation/run-rotation.ts";
import { nodeCaller } from "../core/services/node-caller.ts";
import { rotationRequestId } from "../core/services/secrets/audit-events.ts";
import { WebhookDelivery, webhookMetrics } from "../features/webhooks/delivery.ts";
import { encodeSettings } from "./config/region-settings.ts";
import { openStore } from "../features/backups/open-store.ts";
import { requireLiveJoinToken } from "../core/services/cluster/join-tokens.ts";
import type { BackgroundJob, ServiceJobDeps } from "../core/services/background-job.ts";
import { jobMetrics } from "./job-metrics.ts";
import type { ServicesWithUsage } from "../core/services/notes/access-report.ts";
import type { Caller } from "../core/services/authorization/caller.ts";
import { leaseHandlers, leaseMetrics } from "../features/leases/handlers.ts";
import { Leases } from "../features/leases/leases.ts";
import { leaseEngine } from "../features/leases/superuser.ts";

/** What a node takes from the process that runs it. */
export interface NodeHost {
  readonly log: Log;
  readonly clock: Clock;
  /** Schedules background work. Raft's ticks and socket timeouts use the system's timers. */
  readonly later: Later;
  /** Called once if the running node must stop. */
  readonly onFatal: (error: unknown) => void;
  readonly serveDiscovery?: RegionsDeps["serveDiscovery"];
}

/** What every component is given. */
export interface NodeContext extends NodeHost {
  readonly configuration: Configuration;
  readonly certificates: NodeCertificates;
  readonly metrics: NodeMetrics;
  /** Every background job adds itself. */
  readonly jobs: BackgroundJob[];
}

/** A node's components, apart from its listeners. */
export interface Components {
  readonly node: RaftNode;
  readonly keys: KeyringService;
  readonly closeKeys: () => Promise<void>;
  readonly services: ServicesWithUsage;
  readonly dispatcher: Dispatcher;
  readonly consoleCredentials: ConsoleCredentials;
  readonly queries: MemberQueries;
  readonly backups: BackupService;
  readonly schedule: ScheduledBackups | undefined;
  readonly nodeJobs: NodeJobs;
  readonly rotations: RotationScheduler;
  readonly leases: Leases;
  readonly audit: NodeAudit;
  readonly regions: NodeRegions;
  readonly health: RegionHealth;
  /** Calls back, now and whenever it changes, with whether the node can serve callers. */
  readonly onServing: (callback: (serving: boolean) => void) => void;
}

const backgroundGraceMs = 1_500;

export interface RunningNode {
  readonly services: ServiceDeps;
  readonly managedCertificates: Pick<ManagedCertificates, "isCurrent">;
  /** Reloads the certificates immediately, without waiting for the periodic reload. */
  reloadCertificates(): void;
  /** Gives calls in flight `graceMs` to finish, then closes everything. */
  close(graceMs: number): Promise<void>;
}

/**
 * Starts a node. Throws `ConfigurationError`, `UnsealKeyFileError`, `CorruptionError`,
 * `IdentityMismatchError`, or a system error if an address is in use.
 */
export async function startNode(
  configuration: Configuration,
  host: NodeHost,
): Promise<RunningNode> {
  const { log, clock } = host;
  checkKeyFiles(configuration);
  const administrator = followedAdministrator(configuration, log);
  const certificates = nodeCertificates(configuration, { log, clock });
  requirePeerIdentity(configuration, certificates.peer);
  const metrics = new NodeMetrics();
  const context: NodeContext = { ...host, configuration, certificates, metrics, jobs: [] };
  const components = await startComponents(context);
  loadPendingUsage(context, components.services.callCounts);
  const { nodeId } = configuration;
  const stopSampling = addNodeMetrics(metrics, { ...components, certificates, clock, nodeId });
  const measured = [...backupMetrics({ ...context, ...components }), ...jobMetrics(context.jobs)];
  for (const metric of [...measured, ...leaseMetrics(components.leases)]) metrics.add(metric);
  const listeners = await openListeners({ ...context, ...components }, administrator);
  const webhooks = new WebhookDelivery({
    ...context,
    ...components,
    nodeId,
    clusterId: configuration.clusterId,
    consoleUrl: configuration.console.enabled
      ? components.consoleCredentials.settings.url
      : undefined,
    wire: components.regions.wire,
    expiringCertificates: () => certificates.expiring(),
  });
  for (const figure of webhookMetrics(webhooks)) metrics.add(figure);
  const managedCertificates = new ManagedCertificates({
    ...context,
    services: components.services,
  });
  return {
    services: components.services,
    managedCertificates,
    reloadCertificates: () => {
      certificates.look();
    },
    close: async (graceMs) => {
      stopSampling();
      certificates.close();
      await managedCertificates.close();
      await webhooks.close();
      await components.node.resign();
      await listeners.close(graceMs);
      await closeJobs(components);
      savePendingUsage(context, components.services.callCounts);
      await components.closeKeys();
      await components.audit.close();
      await components.node[Symbol.asyncDispose]();
    },
  };
}

async function closeJobs(components: Components): Promise<void> {
  // Without a quorum, as on the last node to stop, jobs would wait out deadlines of up to 30 s.
  const cutOff = setTimeout(components.node.stopWaiting.bind(components.node), backgroundGraceMs);
  const { regions, nodeJobs, rotations, schedule, leases } = components;
  const jobs = [regions, nodeJobs, rotations, schedule, leases];
  await Promise.all(jobs.map(async (job) => job?.close()));
  clearTimeout(cutOff);
}

async function startComponents(context: NodeContext): Promise<Components> {
  const { configuration, log, clock, later, onFatal, jobs } = context;
  const { nodeId, firstStartFile: bootstrapFile } = configuration;
  // eslint-disable-next-line prefer-const -- the callbacks below may come before it is there
  let running: Components | undefined;
  let onServingChange: (serving: boolean) => void = () => undefined;

  const onProgress = (): void => {
    if (running === undefined) return;
    const { node, keys, rotations, regions } = running;
    keys.poll().catch(onFatal);
    for (const job of [...jobs, rotations, running.schedule]) job?.poll();
    audit.poll(node, keys);
    regions.poll();
    const isOpen = keys.status().kind === "open" && audit.health()?.isWritable !== false;
    onServingChange(isOpen && node.status().leader !== undefined);
  };
  const node = await startRaft(context, {
    onFatal,
    onProgress,
    isLocked: () => running?.keys.keyring() === undefined,
    requireLiveToken: (digest) => {
      requireLiveJoinToken(started(running).services, digest);
    },
    onForwarded: (request) => serveForwarded(context, started(running), request),
  });
  // Opened after Raft, because the lock on the data directory also protects the audit trail.
  const audit = await openNodeAudit({ ...context, entropy: systemEntropy });
  const { keys, close: closeKeys } = await openKeyringService({
    ...context,
    group: node,
    onOrder: (order, outcome) => {
      audit.recordOrder(order, outcome);
      onProgress();
    },
  });
  const served = { configuration, clock: node.regionClock, node, keys, trail: audit };
  const services: ServicesWithUsage = servicesOn({ ...served, leases: () => calls.leases });
  const health = nodeHealth(() => ({ ...context, ...started(running) }));
  const certificates = context.certificates.peer;
  const regions = nodeRegions({ ...context, certificates, services, health });
  const caller = (options: WaitOptions): Caller => nodeCaller(services, nodeId, options);
  const jobDeps = { services, caller, clock, later, onFatal, jobs };
  const calls = callsOf(configuration, jobDeps, { regions, health });
  running = {
    node,
    keys,
    closeKeys,
    services,
    ...calls,
    queries: new MemberQueries(nodeId, audit.directory, services.callCounts),
    ...backupsOf(context, node, jobDeps),
    regions,
    health,
    audit,
    nodeJobs: startNodeJobs({
      ...jobDeps,
      dispatcher: calls.dispatcher,
      ...recoveryWindowsOf(node, log),
      audit: { ...audit, sign: (signer) => audit.sign(signer, node.status().applied) },
      firstStart: bootstrapFile === undefined ? undefined : () => loadBootstrapFile(bootstrapFile),
    }),
    rotations: startRotations(jobDeps, log),
    onServing: (callback) => {
      onServingChange = callback;
      onProgress();
    },
  };
  log.notice("The node's data is verified", { reason: `applied up to ${node.status().applied}` });
  await regions.open(calls.dispatcher);
  onProgress();
  return running;
}

function callsOf(
  configuration: Configuration,
  deps: ServiceJobDeps,
  { regions, health }: Pick<Components, "regions" | "health">,
): Pick<Components, "dispatcher" | "leases" | "consoleCredentials"> {
  const consoleCredentials = consoleCredentialsOf(configuration, deps.services);
  const leases: Leases = new Leases({
    ...deps,
    engineFor: leaseEngine,
    send: (caller, request) => dispatcher.call("IssueLease", caller, request),
  });
  const dispatcher = new Dispatcher(deps.services, {
    ...handlersOf(deps.services),
    ...regions.handlers,
    ...health.handlers,
    ...leaseHandlers(leases),
    ...consoleHandlers(consoleCredentials),
  });
  return { dispatcher, leases, consoleCredentials };
}

function started(running: Components | undefined): Components {
  if (running === undefined) throw refuseCall("no_leader", {});
  return running;
}

/** A request that a member sent to this node: a query, or a call for the leader. */
function serveForwarded(
  context: NodeContext,
  running: Components,
  request: ReceivedRequest,
): Promise<ForwardedResponse> {
  if (isEnrollment(request)) return enrollNode(context.configuration, running.services, request);
  return isSealProposal(request)
    ? serveSealProposal(running.node, request)
    : (running.queries.serve(request) ??
        running.health.serve(request) ??
        serveCaConfirmation(context, running.keys, request) ??
        serveDecision(running.services.access.decisions, request) ??
        running.dispatcher.serveForwarded(request));
}

/** Secret rotation, which reports its events to the log and the audit trail. */
function startRotations(deps: ServiceJobDeps, log: Log): RotationScheduler {
  const { services } = deps;
  return new RotationScheduler({
    ...deps,
    functionAt: (place) => functionAt(place, services.functionRules),
    onEvent: (event) => {
      const { name, errorMessage, ...fields } = event;
      const requestID = rotationRequestId(event.SecretId, event);
      services.trail.record(name, fields, { errorMessage, requestID });
      logEvent(log, event);
    },
    // The message is not logged: it may contain anything that a database or its driver returned.
    onInternalError: (error) => {
      const reason = error instanceof Error ? error.name : "a value that is not an Error";
      log.error("A rotation function failed with an internal error", { reason });
    },
  });
}

function logEvent(log: Log, { name, SecretId: secret, errorMessage }: RotationEvent): void {
  if (name === "RotationSucceeded") log.notice("A secret was rotated", { reason: secret });
  if (name === "RotationFailed" || name === "TestRotationFailed") {
    log.warn("A rotation failed", { reason: `${secret}: ${errorMessage ?? ""}` });
  }
}

function backupsOf(
  { configuration, clock, log, onFatal }: NodeContext,
  node: RaftNode,
  jobDeps: ServiceJobDeps,
): Pick<Components, "backups" | "schedule"> {
  const { clusterId, region, nodeId, backup: settings } = configuration;
  const identity = { clusterId, region, nodeId };
  const openSnapshot = () => node.openSnapshot();
  const shared = {
    group: node,
    identity,
    settings: encodeSettings(configuration),
    openSnapshot,
    clock,
    onCorruption: onFatal,
  };
  // Its own service, so that a caller who reads a backup slowly cannot delay the schedule.
  const backups = new BackupService({ ...shared, authorize: () => undefined });
  const deps = { ...jobDeps, identity, backups, openStore, log };
  return {
    backups: new BackupService({ ...shared, authorize: jobDeps.services.authorize }),
    schedule: settings && new ScheduledBackups({ ...deps, settings }),
  };
}
