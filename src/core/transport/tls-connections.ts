// The TLS settings and connection limits that the listeners share.
import type { Server, Socket } from "node:net";
import type { TlsOptions } from "node:tls";
import type { OnLimit } from "../../contract/limit-names.ts";
import { callerNetwork, type TrustedProxies } from "../api/auth/client-address.ts";

/** The current certificate chain and key, in PEM. They can be replaced, so never copy them. */
export interface ServerIdentity {
  readonly cert: string;
  readonly key: string;
  /** The minimum TLS version. Default: TLSv1.3. */
  readonly oldest?: "TLSv1.2" | "TLSv1.3" | undefined;
  /** Registers a listener for replacements of the certificate. Absent if it never changes. */
  readonly onReplaced?: (listener: () => void) => void;
}

export interface ConnectionLimits {
  readonly connections: number;
  /** Per IPv4 address or IPv6 network. */
  readonly connectionsPerAddress: number;
  /** Exempt from `connectionsPerAddress`: their connections carry many clients. */
  readonly proxies?: TrustedProxies | undefined;
  /** The maximum number of connections whose TLS handshake is in progress. */
  readonly handshakes: number;
  readonly handshakeMs: number;
  /** gRPC only: an older connection closes once its calls end, so that clients rebalance. */
  readonly ageMs: number;
  readonly onLimit?: OnLimit | undefined;
}

export const defaultConnectionLimits: ConnectionLimits = {
  connections: 4_000,
  connectionsPerAddress: 200,
  // The instances of a restarting fleet are slow to finish, and must not displace each other.
  handshakes: 2_000,
  handshakeMs: 5_000,
  ageMs: 30 * 60_000,
};

/**
 * Connections that the kernel queues until they are accepted. Beyond it, a client retries after 1,
 * 3, 7 and 15 seconds. Linux caps it at `net.core.somaxconn`.
 */
export const listenBacklog = 4_096;

/** TLS 1.3 and, if `oldest` allows it, TLS 1.2 with forward secrecy. */
export function tlsOptions(
  { cert, key, oldest = "TLSv1.3" }: ServerIdentity,
  protocol: "http/1.1" | "h2",
  { handshakeMs }: ConnectionLimits,
): TlsOptions {
  return {
    key,
    cert,
    // The records decide which client certificates are trusted, so skip loading the public CAs.
    ca: [],
    minVersion: oldest,
    // Listing only TLS 1.2 cipher suites would disable TLS 1.3.
    ciphers:
      "TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256:" +
      "ECDHE+AESGCM:ECDHE+CHACHA20",
    // The first group resists a quantum computer, so recorded traffic stays unreadable later.
    ecdhCurve: "X25519MLKEM768:X25519:P-256:P-384",
    ALPNProtocols: [protocol],
    handshakeTimeout: handshakeMs,
  };
}

/**
 * Closes connections over a limit immediately. At the handshake limit it closes the oldest
 * handshake, which a legitimate client would have finished. Call before the server listens.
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
  // Runs before the handshake limit's listener. One address must not take every connection.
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
  { handshakes: limit, onLimit }: Pick<ConnectionLimits, "handshakes" | "onLimit">,
): void {
  /** Handshakes in progress, oldest first, keyed by remote address and port. */
  const underWay = new Map<string, Socket>();
  server.prependListener("connection", (socket: Socket) => {
    if (socket.destroyed) return;
    const end = farEnd(socket);
    underWay.set(end, socket);
    socket.once("close", () => {
      if (underWay.get(end) === socket) underWay.delete(end);
    });
    if (underWay.size <= limit) return;
    onLimit?.("handshakes");
    const [oldest] = underWay.values();
    oldest?.destroy();
  });
  // The TLS socket is a different object, but has the same remote address and port.
  server.prependListener("secureConnection", (socket: Socket) => {
    underWay.delete(farEnd(socket));
  });
}

function farEnd({ remoteAddress = "", remotePort = 0 }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
