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
import { listenGrpc } from "../core/transport/grpc/listen.ts";
import { AwsGateway } from "../core/transport/https/aws-gateway.ts";
import { listenHttps, unrouted } from "../core/transport/https/listen.ts";
import { healthRoutes, metricsRoute, type Readiness } from "../core/transport/https/monitoring.ts";
import { expectedRead } from "../core/services/secrets/expected-read.ts";
import { expectedDecryption } from "../features/encryption/api.ts";
import { visibleStatus } from "../core/services/cluster/visible-status.ts";
import { healthOf, isUpToDate, statusOf, type OpenedNode } from "./node-status.ts";
import { parseAddress } from "../base/host-and-port.ts";
import type { AssembledNode } from "./node-context.ts";
import type { Running } from "../core/feature/feature.ts";
import { findNearTokenEnd } from "../core/services/access/expiring-credentials.ts";

const predictors = { GetSecretValue: expectedRead, Decrypt: expectedDecryption };

export interface Listeners {
  /** Updates what the gRPC health service reports. Cheap. */
  readonly poll: () => void;
  /** Lets calls in flight finish for `graceMs`. */
  close(graceMs: number): Promise<void>;
}

type NodeDeps = AssembledNode & Pick<OpenedNode, "features">;

export async function openListeners(
  deps: NodeDeps,
  administrator: CredentialStore,
): Promise<Listeners> {
  const { configuration, log, clock, metrics } = deps;
  const { listen, hostNames } = configuration;
  const pipeline = pipelineOf(deps, administrator);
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
        ...deps.features.all("routes").flatMap((list) => list(proxies)),
        ...healthRoutes(
          () => healthOf(deps),
          () => readinessOf(deps),
          () => isOpen(deps) && deps.features.all("activity").every((each) => each.isActive()),
        ),
      ]),
      console: deps.features.all("console")[0]?.route(shared),
      otherwise: unrouted(entropy),
      limits: { ...connections, onLimit: metrics.countLimit, proxies },
    }),
  ]);
  log.notice("The node is listening", { address: listen.grpc });
  return {
    poll: () => {
      const isServing = isOpen(deps) && deps.raft.status().leader !== undefined;
      grpc.setHealth(isServing ? "SERVING" : "NOT_SERVING");
    },
    close: async (graceMs) => {
      await Promise.all([grpc.close(graceMs), https.close(graceMs)]);
    },
  };
}

function isOpen({ keys, audit }: NodeDeps): boolean {
  return keys.status().kind === "open" && audit.health()?.isWritable !== false;
}

/** Takes the steps of a read: the keys, the audit log, and a read barrier. */
async function readinessOf(deps: NodeDeps): Promise<Readiness> {
  const { leader, auditFailing, nodeId } = healthOf(deps);
  if (leader === undefined || auditFailing || !(await isUpToDate(deps.services))) return "unready";
  return deps.raft.view.configuration().voters.has(nodeId) ? "voter" : "serving";
}

function pipelineOf(deps: NodeDeps, administrator: CredentialStore): Pipeline {
  const { configuration, log, clock, metrics, keys } = deps;
  const { region, account, limits } = configuration;
  const { access, functionRules: rules } = deps.services;
  const { known, decisions, sightings } = access;
  const credentials = regionCredentials({ administrator, account, clock, known, keys });
  const onLimit = metrics.countLimit;
  const [activity] = deps.features.all("activity");
  return new Pipeline({
    isSealed: () => keys.keyring() === undefined,
    isOnHold: () => known.isOnHold(),
    caDigest: () => known.sharedCas(deps.services.ownCa()).digest,
    isUnconfirmed: () => activity?.isUnconfirmed() === true,
    noteUse: access.uses.note.bind(access.uses),
    tokenEnd: (principal) => findNearTokenEnd(known, principal, clock.now()),
    misdirected: deps.features.all("misdirected")[0],
    authenticator: new Authenticator({
      credentials,
      console: deps.features.all("console")[0]?.credentials ?? { principalOf: () => undefined },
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
      expectedRead: (caller, draft, operation) =>
        configuration.audit.earlyRecords && deps.raft.isReadPredictable
          ? predictors[operation](deps.services, caller, draft)
          : undefined,
      status: (caller) =>
        Promise.resolve(visibleStatus({ deps: deps.services, caller }, statusOf(deps))),
      streams: Object.assign({}, ...deps.features.all("streams")) as NonNullable<
        Running["streams"]
      >,
    },
    region,
    clock,
    entropy,
    onInternalError: (error, { requestId, operation }) => {
      log.error("A request failed with an internal error", { error, requestId, operation });
    },
  });
}
