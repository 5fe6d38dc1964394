// The port for the other nodes of a region: TLS under the cluster's own CA, and the Peer service on
// our own HTTP/2. `peer-listener.ts` decides what a caller may do.
import type { X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo, Socket } from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { status, type MethodDefinition } from "@grpc/grpc-js";
import { hostAndPort } from "../../../base/host-and-port.ts";
import type { NodeId } from "../../../base/ids.ts";
import { isFromBundle } from "../../crypto/certificate-text.ts";
import { respondWithoutCall, GrpcCall, type GrpcCallOptions } from "../../http2/grpc-call.ts";
import { ServedConnections, type ConnectionOptions } from "../../http2/http2-connection.ts";
import { serveCall } from "../../http2/served-calls.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import {
  callerOf,
  contextOptions,
  handshakeFailure,
  type OnHandshakeFailure,
  type PeerCertificates,
} from "./peer-identity.ts";
import { peerLimits, peerMessageBytesMax, peerService, type PeerHandlers } from "./peer-service.ts";

export interface PeerPortDeps {
  readonly identity: NodeIdentity;
  readonly certificates: PeerCertificates;
  /** `host:port`. */
  readonly address: string;
  /** Called when a received message exceeds the size limit. */
  readonly onTooLong?: (() => void) | undefined;
  readonly onHandshakeFailure?: OnHandshakeFailure | undefined;
}

export interface PeerPort {
  readonly port: number;
  /** Closes every connection immediately, without draining calls. */
  readonly close: () => void;
}

const messageBytes = { received: peerMessageBytesMax, sent: peerMessageBytesMax };
const methodNames = Object.keys(peerService) as (keyof PeerHandlers)[];
const unimplemented = [
  [":status", "200"],
  ["content-type", "application/grpc"],
  ["grpc-status", String(status.UNIMPLEMENTED)],
] as const;

/**
 * Rejects if the address cannot be bound. `handlersFor` is called once per connection, with the
 * node that its certificate names, or undefined if that is not a node of this cluster.
 */
export async function openPeerPort(
  deps: PeerPortDeps,
  handlersFor: (caller: NodeId | undefined) => PeerHandlers,
): Promise<PeerPort> {
  const server = tlsServer(deps);
  const connections = new ServedConnections({ limits: peerLimits, ageMs: Infinity });
  // Includes sockets still in the TLS handshake, or their peers would keep calling a stopped node.
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
  });
  server.on("secureConnection", (socket) => {
    // The caller is responsible for reopening a broken connection.
    socket.on("error", () => undefined);
    const handlers = handlersFor(callerOf(deps.identity, socket));
    connections.serve(socket, acceptingCalls(deps, socket, handlers));
  });
  closeWithTheirCa(server, deps.certificates);
  await once(server.listen(hostAndPort(deps.address)), "listening");
  // A failure to accept one connection must not stop the node.
  server.on("error", () => undefined);
  return {
    port: (server.address() as AddressInfo).port,
    close: () => {
      server.close();
      connections.cut();
      void connections.shutdown();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** Each TLS handshake uses the current certificates. Open connections keep their old ones. */
function tlsServer({ certificates, onHandshakeFailure }: PeerPortDeps): Server {
  const server = createServer({
    ...contextOptions(certificates),
    requestCert: true,
    rejectUnauthorized: true,
    ALPNProtocols: ["h2"],
    noDelay: true,
  });
  certificates.onReplaced?.(() => {
    server.setSecureContext(contextOptions(certificates));
  });
  return server.on("tlsClientError", (error, socket) => {
    const reason = handshakeFailure(socket, error);
    if (reason !== undefined) onHandshakeFailure?.(`from a peer: ${reason}`);
    socket.destroy();
  });
}

/** A member has reconnected before its old CA is dropped, but may still await responses. */
const drainMs = 5_000;

/** Closes the connections of callers whose CA has been removed from the bundle. */
function closeWithTheirCa(server: Server, certificates: PeerCertificates): void {
  const bundles = new Set([certificates.ca]);
  const callers = new Map<TLSSocket, X509Certificate>();
  // A certificate from an intermediate CA is from none of the bundles, and stays connected.
  const isDropped = (caller: X509Certificate): boolean =>
    !isFromBundle(certificates.ca, caller) && [...bundles].some((ca) => isFromBundle(ca, caller));
  server.on("secureConnection", (socket) => {
    const caller = socket.getPeerX509Certificate();
    if (caller === undefined) return;
    callers.set(socket, caller);
    socket.once("close", () => callers.delete(socket));
    // Its handshake may have begun under an earlier bundle.
    if (isDropped(caller)) socket.destroy();
  });
  certificates.onReplaced?.(() => {
    bundles.add(certificates.ca);
    for (const [socket, caller] of callers) {
      if (isDropped(caller)) setTimeout(() => socket.destroy(), drainMs).unref();
    }
  });
}

function acceptingCalls(
  { onTooLong }: PeerPortDeps,
  { remoteAddress = "", remotePort = 0 }: TLSSocket,
  handlers: PeerHandlers,
): ConnectionOptions["accept"] {
  const peer = `${remoteAddress}:${remotePort}`;
  // `GrpcCall` enforces the size limit without invoking a handler, so detect it from the status.
  const completed: GrpcCallOptions["completed"] = (answered) => {
    if (answered.details.startsWith("Received message larger")) onTooLong?.();
    return answered;
  };
  return (stream, head) => {
    const name = methodNames.find((known) => peerService[known].path === head.path);
    if (name === undefined) {
      respondWithoutCall(stream, unimplemented);
      return;
    }
    const method = peerService[name] as MethodDefinition<unknown, unknown>;
    const call = new GrpcCall(stream, head, { peer, method, messageBytes, completed });
    if (name === "Exchange") handlers.Exchange(call);
    else serveCall(call, { handle: handlers[name], ...method });
  };
}
