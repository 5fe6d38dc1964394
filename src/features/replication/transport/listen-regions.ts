// The listener for other regions: mutual TLS, and one POST per call. replication/ checks the issuer
// of the caller's certificate against the region that it names, because the set of known regions
// changes while the node runs.
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:https";
import type { IncomingMessage, ServerResponse } from "node:http";
import { TLSSocket, type SecureContextOptions } from "node:tls";
import { RefusedError, type Refusal } from "../../../contract/errors/errors.ts";
import type { LinkCallReceived } from "../receiving/serve-link-call.ts";
import type { PeerCertificates } from "../../../core/consensus/peers/peer-identity.ts";
import type { LimitName, OnLimit } from "../../../contract/limit-names.ts";
import {
  BodyBudget,
  CallerGone,
  checkBodyLength,
  hangUp,
  readBody,
} from "../../../core/transport/https/request-body.ts";
import {
  defaultConnectionLimits,
  limitConnections,
  type ConnectionLimits,
} from "../../../core/transport/tls-connections.ts";

export interface RegionListenerDeps {
  readonly host: string;
  readonly port: number;
  readonly certificates: PeerCertificates;
  /** Serves one call. Throws `RefusedError`. */
  readonly answer: (received: LinkCallReceived) => Promise<Uint8Array>;
  readonly onInternalError: (error: unknown) => void;
  readonly onLimit?: OnLimit;
  readonly limits?: Partial<Pick<ConnectionLimits, "connections" | "handshakes" | "handshakeMs">>;
}

const ownLimits: ReadonlyMap<LimitName, LimitName> = new Map([
  ["connections", "region_connections"],
  ["handshakes", "region_handshakes"],
  ["handshake_time", "region_handshake_time"],
]);

/** A replication batch has at most a megabyte of values, plus one more secret. */
const limitBytes = 4 * 1_048_576;
/** A region calls from one network, and sends one replication batch at a time. */
const room = { bytes: 32 * 1_048_576, networkBytes: 8 * 1_048_576 };

/** Listens until `close`. Rejects if the address cannot be bound. */
export async function listenForRegions(
  deps: RegionListenerDeps,
): Promise<{ readonly port: number; readonly close: () => Promise<void> }> {
  const { certificates, limits } = deps;
  const { handshakeMs } = { ...defaultConnectionLimits, ...limits };
  const server = createServer({
    ...contextOf(certificates),
    requestCert: true,
    // replication/ verifies the certificate instead, before any call is served (see the header).
    rejectUnauthorized: false,
    handshakeTimeout: handshakeMs,
    headersTimeout: 10_000,
    requestTimeout: 30_000,
    keepAliveTimeout: 60_000,
    noDelay: true,
  });
  certificates.onReplaced?.(() => {
    server.setSecureContext(contextOf(certificates));
  });
  limitConnections(server, {
    ...defaultConnectionLimits,
    connections: 200,
    ...limits,
    onLimit: (limit) => {
      const own = ownLimits.get(limit);
      if (own !== undefined) deps.onLimit?.(own);
    },
  });
  const budget = new BodyBudget(room);
  server.on("request", (request: IncomingMessage, response: ServerResponse) => {
    void serveRequest(deps, budget, request, response);
  });
  await once(server.listen({ host: deps.host, port: deps.port }), "listening");
  const close = async (): Promise<void> => {
    server.close().closeAllConnections();
    await once(server, "close");
  };
  return { port: (server.address() as AddressInfo).port, close };
}

function contextOf({ cert, key }: PeerCertificates): SecureContextOptions {
  return { cert, key, minVersion: "TLSv1.3" };
}

async function serveRequest(
  { answer, onInternalError }: RegionListenerDeps,
  budget: BodyBudget,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const signal = hangUp(response);
  try {
    if (request.method !== "POST") throw new RefusedError({ code: "unknown_operation", facts: {} });
    checkBodyLength(request, limitBytes);
    const { socket } = request;
    const certificate = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
    const call = (request.url ?? "").slice(1);
    const reply = await answer({
      call,
      readBody: (maxBytes = limitBytes) => readBody(request, { limitBytes: maxBytes, budget }),
      certificate,
      signal,
    });
    response.writeHead(200, { "content-length": reply.length });
    response.end(reply);
  } catch (error) {
    if (error instanceof CallerGone) return;
    const refusal = error instanceof RefusedError ? error.refusal : undefined;
    if (refusal === undefined) onInternalError(error);
    refuse(response, refusal);
  }
}

function refuse(response: ServerResponse, refusal: Refusal | undefined): void {
  const body = Buffer.from(JSON.stringify(refusal ?? {}));
  // Drain an unknown region's body: if we closed mid-upload, the caller might miss the error.
  const connection = refusal?.code === "region_unknown" ? "keep-alive" : "close";
  response.writeHead(refusal ? 409 : 500, { "content-length": body.length, connection });
  response.end(body);
}
