// What the listeners for callers have in common: how TLS is spoken, and how many may speak it.
import type { Server, Socket } from "node:net";
import type { TlsOptions } from "node:tls";
import type { OnLimit } from "../observability/limit-names.ts";
import { callerNetwork, type TrustedProxies } from "../api/auth/client-address.ts";

/** The certificate chain and its key, in PEM: of now, never to be copied. */
export interface ServerIdentity {
  readonly cert: string;
  readonly key: string;
  /** Of TLS, what callers may speak at least; TLSv1.3 unless given. */
  readonly oldest?: "TLSv1.2" | "TLSv1.3" | undefined;
  /** Calls back each time there are others; absent where there never are. */
  readonly onReplaced?: (listener: () => void) => void;
}

export interface ConnectionLimits {
  readonly connections: number;
  /** Of one IPv4 address, or of one network of IPv6. */
  readonly connectionsPerAddress: number;
  /** Exempt from `connectionsPerAddress`: their connections carry many clients. */
  readonly proxies?: TrustedProxies | undefined;
  /** Of those, how many may not have finished their handshake. */
  readonly handshakes: number;
  readonly handshakeMs: number;
  /** Only of gRPC: an older one ends once its calls are over, so that callers spread anew. */
  readonly ageMs: number;
  readonly onLimit?: OnLimit | undefined;
}

export const defaultConnectionLimits: ConnectionLimits = {
  connections: 4_000,
  connectionsPerAddress: 200,
  handshakes: 500,
  handshakeMs: 5_000,
  ageMs: 30 * 60_000,
};

/**
 * Connections that the kernel queues until they are accepted. Beyond it, a client retries after 1,
 * 3, 7 and 15 seconds. Linux caps it at `net.core.somaxconn`.
 */
export const listenBacklog = 4_096;

/** TLS 1.3, and where it is allowed 1.2 with forward secrecy. */
export function tlsOptions(
  { cert, key, oldest = "TLSv1.3" }: ServerIdentity,
  protocol: "http/1.1" | "h2",
  { handshakeMs }: ConnectionLimits,
): TlsOptions {
  return {
    key,
    cert,
    // Whose certificate counts is in the records: the public authorities need not be read.
    ca: [],
    minVersion: oldest,
    // Naming the suites of 1.2 alone would switch 1.3 off.
    ciphers:
      "TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256:" +
      "ECDHE+AESGCM:ECDHE+CHACHA20",
    ecdhCurve: "X25519:P-256:P-384",
    ALPNProtocols: [protocol],
    handshakeTimeout: handshakeMs,
  };
}

/**
 * Connections over a limit are closed at once; of those that shake hands, the one that has for the
 * longest: who means it has long finished. To be called before the server listens.
 */
export function limitConnections(server: Server, limits: ConnectionLimits): void {
  server.maxConnections = limits.connections;
  server.on("drop", () => {
    limits.onLimit?.("connections");
  });
  server.on("tlsClientError", (error: NodeJS.ErrnoException) => {
    if (error.code === "ERR_TLS_HANDSHAKE_TIMEOUT") limits.onLimit?.("handshake_time");
  });
  limitHandshakes(server, limits);
  const open = new Map<string, number>();
  // Runs before the other. One address cannot take all the connections there are.
  server.prependListener("connection", (socket: Socket) => {
    if (limits.proxies?.has(socket.remoteAddress) === true) return;
    const network = callerNetwork(socket.remoteAddress);
    const count = (open.get(network) ?? 0) + 1;
    open.set(network, count);
    socket.once("close", () => {
      const left = (open.get(network) ?? 1) - 1;
      if (left === 0) open.delete(network);
      else open.set(network, left);
    });
    if (count <= limits.connectionsPerAddress) return;
    limits.onLimit?.("connections_per_address");
    socket.destroy();
  });
}

function limitHandshakes(
  server: Server,
  { handshakes: most, onLimit }: Pick<ConnectionLimits, "handshakes" | "onLimit">,
): void {
  /** In the order they came, by the end of the connection that is not ours. */
  const underWay = new Map<string, Socket>();
  server.prependListener("connection", (socket: Socket) => {
    if (socket.destroyed) return;
    const end = farEnd(socket);
    underWay.set(end, socket);
    socket.once("close", () => {
      if (underWay.get(end) === socket) underWay.delete(end);
    });
    if (underWay.size <= most) return;
    onLimit?.("handshakes");
    const [oldest] = underWay.values();
    oldest?.destroy();
  });
  // Another socket over the same connection: it has the same ends.
  server.prependListener("secureConnection", (socket: Socket) => {
    underWay.delete(farEnd(socket));
  });
}

function farEnd({ remoteAddress = "", remotePort = 0 }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
