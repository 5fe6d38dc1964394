// The port of the gRPC server. grpc-js would listen by itself, but with no limit on connections and
// two minutes for a handshake: it is given connections that have been counted and speak TLS.
import type { AddressInfo, Server, Socket } from "node:net";
import { createServer, type TLSSocket } from "node:tls";
import { hostAndPort } from "../../base/host-and-port.ts";
import {
  limitConnections,
  tlsOptions,
  type ConnectionLimits,
  type ServerIdentity,
} from "../tls-connections.ts";
import type { FrontEnd } from "./front-end.ts";

export interface TlsListener {
  readonly port: number;
  /** Takes no connection any more, and resolves once all there were have ended. */
  close(): Promise<void>;
  /** Ends those that have not, in the middle of a word. */
  cut(): void;
}

export interface TlsListenOptions {
  /** `host:port`; port 0 takes any that is free. */
  readonly address: string;
  readonly tls: ServerIdentity;
  readonly limits: ConnectionLimits;
  /** Told of each connection once it has shaken hands; callers are asked for certificates then. */
  readonly onShaken?: ((socket: TLSSocket) => void) | undefined;
}

/** grpc-js ends a connection up to a tenth before its age, so that not all end at once. */
const agedShare = 0.9;

/** Resolves when the port is open; rejects when it cannot be had. */
export async function listenTls(
  { address, tls, limits, onShaken }: TlsListenOptions,
  injector: Pick<FrontEnd, "injectConnection">,
): Promise<TlsListener> {
  const server = createServer({
    ...tlsOptions(tls, "h2", limits),
    noDelay: true,
    requestCert: onShaken !== undefined,
    // Nobody needs one, and whose counts is in the region's records.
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
    // A connection that breaks is its caller's to make again.
    socket.on("error", () => undefined);
    onShaken?.(socket);
    if (closed === undefined && !socket.destroyed) injector.injectConnection(socket);
    else socket.destroy();
  });
  server.on("tlsClientError", (_error, socket) => {
    socket.destroy();
  });

  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen(hostAndPort(address), () => {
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
