// What callers reach a node by: gRPC, and the AWS endpoint with health and metrics beside it.
import { systemEntropy } from "../base/entropy.ts";
import { later } from "../base/clock.ts";
import type { WatchRequest } from "../generated/public-contract.ts";
import {
  accessOperationNames,
  backupOperationNames,
  keyOperationNames,
  regionOperationNames,
  rotationOperationNames,
  secretOperationNames,
} from "../contract/operations.ts";
import { WatchService } from "../services/watch/watch-secrets.ts";
import { eventNameOf } from "../api/audited-fields.ts";
import { parseAddress } from "./config/config.ts";
import type { CredentialStore } from "../api/auth/credential-store.ts";
import { FailedSignIns } from "../api/auth/failed-sign-ins.ts";
import { backupHandlers } from "../transport/grpc/backup-handlers.ts";
import { clusterHandlers } from "../transport/grpc/cluster-handlers.ts";
import { listenGrpc, type GrpcListener } from "../transport/grpc/listen.ts";
import { operationHandlers } from "../transport/grpc/operation-handlers.ts";
import type { UnaryParts } from "../transport/grpc/unary.ts";
import { watchHandlers } from "../transport/grpc/watch-handlers.ts";
import { awsGateway } from "../transport/https/aws-gateway.ts";
import { healthRoutes } from "../transport/https/health-routes.ts";
import { listenHttps, type HttpsListener } from "../transport/https/listen.ts";
import { unrouted } from "../transport/https/unrouted.ts";
import { OutsideCallers } from "../api/auth/outside-callers.ts";
import { MeteredCalls } from "../api/metered-calls.ts";
import { metricsRoute } from "../transport/https/metrics-route.ts";
import { RefusedSignIns } from "../api/auth/refused-sign-ins.ts";
import { healthOf, statusOf } from "./node-status.ts";
import type { ConnectionLimits, ServerIdentity } from "../transport/tls-connections.ts";
import { TrustedProxies } from "../api/auth/trusted-proxies.ts";
import { watchLimits } from "./config/watch-section.ts";
import type { Parts, Surroundings } from "./node-parts.ts";

/** Opens the addresses that callers know: from here on the node answers. */
export async function openWires(
  around: Surroundings,
  parts: Parts,
  credentials: CredentialStore,
): Promise<{ readonly grpc: GrpcListener; readonly https: HttpsListener }> {
  const { configuration, clock, certificates, metrics } = around;
  const { countLimit: onLimit } = metrics;
  const settings = configuration.limits.failedSignIns;
  const { access, functionRules: rules } = parts.services;
  const { account } = configuration;
  const outside = new OutsideCallers({
    clock,
    log: around.log,
    account,
    known: access.known,
    rules,
  });
  const whyOutside = outside.whyNot.bind(outside);
  const options: WireOptions = {
    credentials,
    outside,
    refusedSignIns: new RefusedSignIns({
      ...access,
      clock,
      whyOutside,
      administratorKeyId: credentials.administratorKeyId,
    }),
    failedSignIns: new FailedSignIns({ clock, settings, onLimit }),
    tls: certificates.server,
    proxies: new TrustedProxies(configuration.trustedProxies),
    calls: new MeteredCalls(parts.audit.calls, metrics),
  };
  const [grpc, https] = await Promise.all([
    openGrpc(around, parts, options),
    openHttps(around, parts, options),
  ]);
  const { nodeId, region, listen } = configuration;
  around.log.notice("The node answers", { nodeId, region, address: listen.grpc });
  return { grpc, https };
}

interface WireOptions {
  readonly credentials: CredentialStore;
  /** Counted for both wires together. */
  readonly failedSignIns: FailedSignIns;
  readonly refusedSignIns: RefusedSignIns;
  readonly outside: OutsideCallers;
  readonly tls: ServerIdentity;
  readonly proxies: TrustedProxies;
  readonly calls: MeteredCalls;
}

function connectionLimitsOf({ configuration }: Surroundings): Partial<ConnectionLimits> {
  const { total, perAddress } = configuration.limits.connections;
  return { connections: total, connectionsPerAddress: perAddress };
}

function unaryPartsOf(
  { log, clock, metrics }: Surroundings,
  { keys }: Parts,
  { credentials, failedSignIns, refusedSignIns, outside, calls, proxies }: WireOptions,
): UnaryParts {
  return {
    authenticate: (token) => outside.byToken(token) ?? credentials.bearerToken(token),
    prove: (token) => outside.prove(token),
    certified: (peer) => outside.byCertificate(peer),
    shownBy: (peer) => outside.certificates.get(peer)?.fingerprint256,
    isLocked: () => keys.keyring() === undefined,
    proxies,
    failedSignIns,
    refusedSignIns,
    clock,
    entropy: systemEntropy,
    onInternalError: (error, { requestId, path }) => {
      log.error("A call failed", { error, requestId, operation: path });
    },
    onTurnedAway: (error, { path, ...turned }) => {
      calls.turnedAway(error, { ...turned, eventName: eventNameOf(path) });
    },
    onLimit: metrics.countLimit,
  };
}

async function openGrpc(
  around: Surroundings,
  parts: Parts,
  options: WireOptions,
): Promise<GrpcListener> {
  const { configuration, clock, onFatal } = around;
  const { rates } = parts;
  const { tls, calls, outside } = options;
  const unaryParts = unaryPartsOf(around, parts, options);
  const watches = new WatchService({
    group: parts.node,
    home: configuration,
    keys: parts.keys,
    authorize: parts.services.authorize,
    clock,
    limits: watchLimits(configuration.watch),
    later,
    onBroken: onFatal,
  });
  const call = calls.wrap(parts.dispatcher.call.bind(parts.dispatcher));
  const listener = await listenGrpc({
    address: configuration.listen.grpc,
    tls,
    secrets: operationHandlers(secretOperationNames, call, unaryParts),
    rotation: operationHandlers(rotationOperationNames, call, unaryParts),
    access: operationHandlers(accessOperationNames, call, unaryParts),
    keys: operationHandlers(keyOperationNames, call, unaryParts),
    cluster: clusterHandlers(
      rates.limited("Status", () => Promise.resolve(statusOf({ ...around, ...parts }))),
      call,
      unaryParts,
    ),
    regions: operationHandlers(regionOperationNames, call, unaryParts),
    backup: {
      ...backupHandlers(
        rates.limited("CreateBackup", (caller) =>
          calls.stream(caller, { eventName: "CreateBackup" }, parts.backups.create(caller)),
        ),
        unaryParts,
      ),
      ...operationHandlers(backupOperationNames, call, unaryParts),
    },
    watch: watchHandlers(
      rates.limited("Watch", (caller, request: WatchRequest) =>
        calls.stream(caller, { eventName: "Watch" }, watches.watch(caller, request)),
      ),
      unaryParts,
    ),
    reflection: configuration.reflection ? "on" : "off",
    server: configuration.grpcServer,
    calls: unaryParts,
    connections: connectionLimitsOf(around),
    certificates: outside.certificates,
  });
  const close = (graceMs: number): Promise<void> => {
    watches.close();
    return listener.close(graceMs);
  };
  return { ...listener, close };
}

function openHttps(
  around: Surroundings,
  parts: Parts,
  { credentials, failedSignIns, refusedSignIns, tls, calls, proxies }: WireOptions,
): Promise<HttpsListener> {
  const { configuration, log, clock, metrics } = around;
  const { dispatcher } = parts;
  const gateway = awsGateway({
    call: calls.wrap(dispatcher.call.bind(dispatcher)),
    credentials,
    failedSignIns,
    refusedSignIns,
    region: configuration.region,
    standsInFor: () => parts.services.access.known.standsInFor(),
    hostNames: configuration.hostNames,
    proxies,
    isLocked: () => parts.keys.keyring() === undefined,
    clock,
    entropy: systemEntropy,
    onInternalError: (error, { requestId }) => {
      log.error("A request failed", { error, requestId });
    },
    onTurnedAway: (error, turned) => {
      calls.turnedAway(error, turned);
    },
  });
  const { host, port } = parseAddress(configuration.listen.https) ?? { host: "127.0.0.1", port: 0 };
  return listenHttps({
    host,
    port,
    tls,
    routes: new Map([
      ["POST /", gateway],
      [
        "GET /metrics",
        metricsRoute({ metrics, credentials, failedSignIns, proxies, entropy: systemEntropy }),
      ],
      ...healthRoutes(() => healthOf({ ...around, ...parts })),
    ]),
    otherwise: unrouted(systemEntropy),
    limits: { ...connectionLimitsOf(around), onLimit: metrics.countLimit, proxies },
  });
}
