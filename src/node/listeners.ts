// Builds the call pipeline and opens the client listeners on it: gRPC, and HTTPS with the
// AWS-compatible API, the web console, health checks and metrics.
import { Authenticator } from "../core/api/auth/authenticator.ts";
import { TrustedProxies } from "../core/api/auth/client-address.ts";
import { ClientCertificates } from "../core/api/auth/client-certificates.ts";
import { regionCredentials, type CredentialStore } from "../core/api/auth/credentials.ts";
import { LoginThrottle } from "../core/api/auth/login-throttle.ts";
import { Pipeline } from "../core/api/pipeline.ts";
import { systemEntropy as entropy } from "../base/entropy.ts";
import { RateLimits } from "../core/services/rate-limits.ts";
import { WatchService } from "../features/watch/watch-secrets.ts";
import { listenGrpc } from "../core/transport/grpc/listen.ts";
import { AwsGateway } from "../core/transport/https/aws-gateway.ts";
import { listenHttps, unrouted } from "../core/transport/https/listen.ts";
import { healthRoutes, metricsRoute, type Readiness } from "../core/transport/https/monitoring.ts";
import { parseAddress } from "./config/config.ts";
import { watchLimits } from "./config/sections.ts";
import type { Components, NodeContext } from "./assembly.ts";
import { expectedRead } from "../core/services/secrets/expected-read.ts";
import { visibleStatus } from "../core/services/cluster/visible-status.ts";
import { healthOf, isUpToDate, statusOf } from "./node-status.ts";
import { consoleRoute } from "./open-console.ts";

export interface Listeners {
  /** Lets calls in flight finish for `graceMs`. */
  close(graceMs: number): Promise<void>;
}

type NodeDeps = NodeContext & Components;

export async function openListeners(
  deps: NodeDeps,
  administrator: CredentialStore,
): Promise<Listeners> {
  const { configuration, log, clock, later, metrics } = deps;
  const { nodeId, region, listen, hostNames } = configuration;
  const watches = new WatchService({
    group: deps.node,
    home: configuration,
    keys: deps.keys,
    authorize: deps.services.authorize,
    clock,
    limits: watchLimits(configuration.watch),
    later,
    onBroken: deps.onFatal,
  });
  const pipeline = pipelineOf(deps, administrator, watches);
  const proxies = new TrustedProxies(configuration.trustedProxies);
  const shared = { pipeline, proxies, clock, entropy, onLimit: metrics.countLimit };
  const { total, perAddress } = configuration.limits.connections;
  const connections = { connections: total, connectionsPerAddress: perAddress };
  const tls = deps.certificates.server;
  const [grpc, https] = await Promise.all([
    listenGrpc({
      ...shared,
      address: listen.grpc,
      tls,
      certificates: new ClientCertificates(),
      reflection: configuration.reflection ? "on" : "off",
      server: configuration.grpcServer,
      connections,
    }),
    listenHttps({
      ...(parseAddress(listen.https) ?? { host: "127.0.0.1", port: 0 }),
      tls,
      routes: new Map([
        ["POST /", new AwsGateway({ ...shared, hostNames }).handle],
        ["GET /metrics", metricsRoute({ ...shared, metrics })],
        ...healthRoutes(
          () => healthOf(deps),
          () => readinessOf(deps),
        ),
      ]),
      console: consoleRoute(deps, shared),
      otherwise: unrouted(entropy),
      limits: { ...connections, onLimit: metrics.countLimit, proxies },
    }),
  ]);
  log.notice("The node is listening", { nodeId, region, address: listen.grpc });
  deps.onServing((isServing) => {
    grpc.setHealth(isServing ? "SERVING" : "NOT_SERVING");
  });
  return {
    close: async (graceMs) => {
      watches.close();
      await Promise.all([grpc.close(graceMs), https.close(graceMs)]);
    },
  };
}

/** Takes the steps of a read: the keys, the audit log, and a read barrier. */
async function readinessOf(deps: NodeDeps): Promise<Readiness> {
  const { leader, auditFailing, nodeId } = healthOf(deps);
  if (leader === undefined || auditFailing || !(await isUpToDate(deps.services))) return "unready";
  return deps.node.view.configuration().voters.has(nodeId) ? "voter" : "serving";
}

function pipelineOf(
  deps: NodeDeps,
  administrator: CredentialStore,
  watches: WatchService,
): Pipeline {
  const { configuration, log, clock, metrics, keys } = deps;
  const { region, account, limits } = configuration;
  const { access, functionRules: rules } = deps.services;
  const { known, decisions, sightings } = access;
  const credentials = regionCredentials({ administrator, account, clock, known, keys });
  const onLimit = metrics.countLimit;
  return new Pipeline({
    isSealed: () => keys.keyring() === undefined,
    isOnHold: () => known.isOnHold(),
    authenticator: new Authenticator({
      credentials,
      console: deps.consoleCredentials,
      known,
      decisions,
      sightings,
      account,
      clock,
      rules,
      log,
    }),
    throttle: new LoginThrottle({ clock, settings: limits.failedSignIns, onLimit }),
    rates: new RateLimits({ clock, perSecond: limits.requestsPerSecond }),
    audit: deps.audit.gate,
    metrics,
    handlers: {
      dispatcher: deps.dispatcher,
      expectedRead: (caller, draft) =>
        configuration.audit.earlyRecords && deps.node.isReadPredictable
          ? expectedRead(deps.services, caller, draft)
          : undefined,
      status: (caller) =>
        Promise.resolve(visibleStatus({ deps: deps.services, caller }, statusOf(deps))),
      streams: {
        Watch: watches.watch.bind(watches),
        CreateBackup: (caller) => deps.backups.create(caller),
      },
    },
    region,
    clock,
    entropy,
    onInternalError: (error, { requestId, operation }) => {
      log.error("A request failed with an internal error", { error, requestId, operation });
    },
  });
}
