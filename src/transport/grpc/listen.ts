// The gRPC listener for clients: TLS, limits, the public services, health, and reflection if asked.
import type { ServiceDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";
import type { TLSSocket } from "node:tls";
import { publicService, type PublicService } from "../../base/public-services.ts";
import type { ShownCertificates } from "../../api/auth/shown-certificates.ts";
import {
  defaultConnectionLimits,
  type ConnectionLimits,
  type ServerIdentity,
} from "../tls-connections.ts";
import { defaultGrpcServer, openFrontEnd, type FrontEnd, type GrpcServer } from "./front-end.ts";
import { CallGuard } from "./guarded-calls.ts";
import { HealthService, healthService, type Health } from "./health.ts";
import { reflectionService } from "./reflection.ts";
import { encodingDirectly } from "./reply-encoding.ts";
import { strict } from "./strict-decoding.ts";
import { listenTls, type TlsListener } from "./tls-listener.ts";
import type { UnaryParts } from "./unary.ts";
import { serializedOnce } from "./watch-handlers.ts";

export interface GrpcListenOptions {
  /** `host:port`; port 0 takes any that is free. */
  readonly address: string;
  readonly tls: ServerIdentity;
  readonly secrets: UntypedServiceImplementation;
  readonly keys: UntypedServiceImplementation;
  readonly cluster: UntypedServiceImplementation;
  readonly rotation: UntypedServiceImplementation;
  readonly access: UntypedServiceImplementation;
  readonly regions: UntypedServiceImplementation;
  readonly backup: UntypedServiceImplementation;
  readonly watch: UntypedServiceImplementation;
  /** Tells strangers what the services look like: for development. */
  readonly reflection: "on" | "off";
  /** Whom every call is checked against before its body is decoded. */
  readonly calls: UnaryParts;
  /** `defaultGrpcServer` unless said otherwise. */
  readonly server?: GrpcServer;
  readonly connections?: Partial<ConnectionLimits>;
  /** Keeps the certificates that callers show; without it they are asked for none. */
  readonly certificates?: Pick<ShownCertificates, "note">;
}

export interface GrpcListener extends AsyncDisposable {
  readonly port: number;
  /** What the health service answers of every service. It begins as `NOT_SERVING`. */
  setHealth(health: Health): void;
  /** Lets calls under way end for `graceMs`, then cuts what is left. */
  close(graceMs: number): Promise<void>;
}

/** Serves until closed. Rejects when the address cannot be had. */
export async function listenGrpc(options: GrpcListenOptions): Promise<GrpcListener> {
  const { onLimit, proxies } = options.calls;
  const connections = { ...defaultConnectionLimits, onLimit, proxies, ...options.connections };
  const guard = new CallGuard(options.calls);
  const server = openFrontEnd(options.server ?? defaultGrpcServer, {
    guard,
    interceptor: guard.interceptor,
    ageMs: connections.ageMs,
    onLimit: connections.onLimit,
  });
  const services = {
    SecretsManager: options.secrets,
    Keys: options.keys,
    Cluster: options.cluster,
    Regions: options.regions,
    Rotation: options.rotation,
    Access: options.access,
    Backup: options.backup,
    Watch: options.watch,
  };
  for (const [name, implementation] of Object.entries(services)) {
    server.addService(definitionOf(name as PublicService), implementation);
  }
  const health = new HealthService(Object.keys(services).map((name) => `holdfast.v1.${name}`));
  server.addService(healthService, health.handlers());
  if (options.reflection === "on") reflectionService().addToServer(server);

  const { address, tls } = options;
  const { certificates } = options;
  const onShaken =
    certificates &&
    ((socket: TLSSocket) => {
      certificates.note(socket);
    });
  const listener = await listenTls({ address, tls, limits: connections, onShaken }, server);
  return {
    port: listener.port,
    setHealth: (serving) => {
      health.set(serving);
    },
    close: (graceMs) => {
      // Whoever chooses between nodes by it had better choose another.
      health.set("NOT_SERVING");
      return close(server, listener, graceMs);
    },
    [Symbol.asyncDispose]: () => close(server, listener, 0),
  };
}

function definitionOf(name: PublicService): ServiceDefinition {
  const definition = strict(publicService(name));
  if (name === "SecretsManager") return encodingDirectly(definition);
  return name === "Watch" ? serializedOnce(definition) : definition;
}

async function close(server: FrontEnd, listener: TlsListener, graceMs: number): Promise<void> {
  const cut = setTimeout(() => {
    server.cut();
    listener.cut();
  }, graceMs);
  try {
    await Promise.all([listener.close(), server.shutdown()]);
  } finally {
    clearTimeout(cut);
  }
}
