// The port for the other nodes of a region: TLS under the cluster's own authority, and calls of the
// Peer service on our own HTTP/2. What a caller may do there is for `peer-listener.ts` to say.
import { once } from "node:events";
import type { AddressInfo, Socket } from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { status, type MethodDefinition } from "@grpc/grpc-js";
import { hostAndPort } from "../../base/host-and-port.ts";
import type { NodeId } from "../../base/ids.ts";
import { answerWithoutCall, GrpcCall, type GrpcCallOptions } from "../../http2/grpc-call.ts";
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

export interface PeerPortParts {
  readonly identity: NodeIdentity;
  readonly certificates: PeerCertificates;
  /** `host:port`. */
  readonly address: string;
  /** A message was longer than one may be. */
  readonly onTooLong?: (() => void) | undefined;
  readonly onHandshakeFailure?: OnHandshakeFailure | undefined;
}

export interface PeerPort {
  readonly port: number;
  /** Ends every connection in the middle of a word. */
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
 * Rejects when the address cannot be had. `handlersFor` is asked once for each connection, with the
 * node that its certificate names: nothing, if that is none of this cluster.
 */
export async function openPeerPort(
  parts: PeerPortParts,
  handlersFor: (caller: NodeId | undefined) => PeerHandlers,
): Promise<PeerPort> {
  const server = tlsServer(parts);
  const connections = new ServedConnections({ limits: peerLimits, ageMs: Infinity });
  // Also those that still shake hands: their peers would go on talking to a node that has gone.
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
  });
  server.on("secureConnection", (socket) => {
    // A connection that breaks is its caller's to make again.
    socket.on("error", () => undefined);
    const handlers = handlersFor(callerOf(parts.identity, socket));
    connections.serve(socket, acceptingCalls(parts, socket, handlers));
  });
  await once(server.listen(hostAndPort(parts.address)), "listening");
  // A connection that could not be accepted is no reason to stop.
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

/** With the certificates that are in use at each handshake. Open connections go on with theirs. */
function tlsServer({ certificates, onHandshakeFailure }: PeerPortParts): Server {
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

function acceptingCalls(
  { onTooLong }: PeerPortParts,
  { remoteAddress = "", remotePort = 0 }: TLSSocket,
  handlers: PeerHandlers,
): ConnectionOptions["accept"] {
  const peer = `${remoteAddress}:${remotePort}`;
  // A call keeps the limit of length by itself: no handler hears of it.
  const completed: GrpcCallOptions["completed"] = (answered) => {
    if (answered.details.startsWith("Received message larger")) onTooLong?.();
    return answered;
  };
  return (stream, head) => {
    const name = methodNames.find((known) => peerService[known].path === head.path);
    if (name === undefined) {
      answerWithoutCall(stream, unimplemented);
      return;
    }
    const method = peerService[name] as MethodDefinition<unknown, unknown>;
    const call = new GrpcCall(stream, head, { peer, method, messageBytes, completed });
    if (name === "Exchange") handlers.Exchange(call);
    else serveCall(call, { handle: handlers[name], ...method });
  };
}
