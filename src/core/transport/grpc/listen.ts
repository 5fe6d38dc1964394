// The gRPC listener for clients: TLS, limits, the public services, health, and reflection if asked.
import { createServer, type TLSSocket } from "node:tls";
import type { AddressInfo, Server, Socket } from "node:net";
import {
  defaultConnectionLimits,
  limitConnections,
  listenBacklog,
  tlsOptions,
  type ConnectionLimits,
  type ServerIdentity,
} from "../tls-connections.ts";
import { openFrontEnd, type FrontEnd, type GrpcServer } from "./server.ts";
import { HealthService, healthService, type Health } from "./health.ts";
import { addReflection } from "./reflection.ts";
import { hostAndPort } from "../../../base/host-and-port.ts";
import { GrpcCalls, type GrpcCallsDeps } from "./calls.ts";
import { apiMethods } from "./methods.ts";

export interface GrpcListenOptions extends GrpcCallsDeps {
  /** `host:port`; port 0 picks a free one. */
  readonly address: string;
  readonly tls: ServerIdentity;
  /** Describes the services to unauthenticated callers: for development. */
  readonly reflection: "on" | "off";
  readonly server: GrpcServer;
  readonly connections?: Partial<ConnectionLimits>;
}

export interface GrpcListener extends AsyncDisposable {
  readonly port: number;
  /** Sets the status that the health service reports for every service; initially `NOT_SERVING`. */
  setHealth(health: Health): void;
  /** Gives calls in flight `graceMs` to finish, then destroys the remaining connections. */
  close(graceMs: number): Promise<void>;
}

/** Rejects if the address cannot be bound. */
export async function listenGrpc(options: GrpcListenOptions): Promise<GrpcListener> {
  const { address, tls, onLimit, proxies, certificates } = options;
  const connections = { ...defaultConnectionLimits, onLimit, proxies, ...options.connections };
  const methods = apiMethods();
  const calls = new GrpcCalls(options, methods);
  const { interceptor, serveUnary: shortPath } = calls;
  const { ageMs } = connections;
  const server = openFrontEnd(options.server, { interceptor, shortPath, ageMs, onLimit });
  for (const method of methods) {
    server.addService({ method: method.definition }, { method: calls.handlerOf(method) });
  }
  const health = new HealthService(methods.map(({ service }) => `holdfast.v1.${service}`));
  server.addService(healthService, health.handlers());
  if (options.reflection === "on") addReflection(server);

  const onHandshake = certificates.note.bind(certificates);
  const listener = await listenTls({ address, tls, limits: connections, onHandshake }, server);
  return {
    port: listener.port,
    setHealth: (serving) => {
      health.set(serving);
    },
    close: (graceMs) => {
      // Lets load balancers that check health move to another node.
      health.set("NOT_SERVING");
      return close(server, listener, graceMs);
    },
    [Symbol.asyncDispose]: () => close(server, listener, 0),
  };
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

// The gRPC port. grpc-js could listen itself, but has no connection limit and allows two minutes
// for a handshake. So this listener enforces the limits and terminates TLS for the server.

export interface TlsListener {
  readonly port: number;
  /** Stops accepting connections, and resolves once the existing ones have ended. */
  close(): Promise<void>;
  /** Destroys the remaining connections immediately. */
  cut(): void;
}

export interface TlsListenOptions {
  /** `host:port`; port 0 picks a free one. */
  readonly address: string;
  readonly tls: ServerIdentity;
  readonly limits: ConnectionLimits;
  /** Called after each TLS handshake. If set, the server requests client certificates. */
  readonly onHandshake?: ((socket: TLSSocket) => void) | undefined;
}

/** grpc-js closes a connection up to 10% before its maximum age, to spread reconnections. */
const agedShare = 0.9;

/** Resolves when the port is listening; rejects if it cannot be bound. */
export async function listenTls(
  { address, tls, limits, onHandshake }: TlsListenOptions,
  injector: Pick<FrontEnd, "injectConnection">,
): Promise<TlsListener> {
  const server = createServer({
    ...tlsOptions(tls, "h2", limits),
    noDelay: true,
    requestCert: onHandshake !== undefined,
    // Client certificates are optional, and the region's records decide which are trusted.
    rejectUnauthorized: false,
  });
  tls.onReplaced?.(() => {
    server.setSecureContext(tlsOptions(tls, "h2", limits));
  });
  limitConnections(server, limits);
  const sockets = new Set<Socket>();
  const agedMs = agedShare * limits.ageMs;
  let closed: Promise<void> | undefined;
  server.on("connection", (socket: Socket) => {
    sockets.add(socket);
    const beganMs = performance.now();
    socket.once("close", () => {
      sockets.delete(socket);
      if (performance.now() - beganMs >= agedMs) limits.onLimit?.("connection_age");
    });
  });
  server.on("secureConnection", (socket: TLSSocket) => {
    // The client is responsible for reconnecting after a socket error.
    socket.on("error", () => undefined);
    onHandshake?.(socket);
    if (closed === undefined && !socket.destroyed) injector.injectConnection(socket);
    else socket.destroy();
  });
  server.on("tlsClientError", (_error, socket) => {
    socket.destroy();
  });

  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen({ ...hostAndPort(address), backlog: listenBacklog }, () => {
      server.off("error", reject);
      resolve();
    });
  });
  return {
    port: (server.address() as AddressInfo).port,
    close: () => (closed ??= closeServer(server)),
    cut: () => {
      for (const socket of sockets) socket.destroy();
    },
  };
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve, reject) => {
    server.close((error) => {
      if (error === undefined) resolve();
      else reject(error);
    });
  });
}
