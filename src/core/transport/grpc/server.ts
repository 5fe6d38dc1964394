// The two servers that can run behind the gRPC port: grpc-js, and the lean server, which runs the
// services and interceptors of grpc-js on src/core/http2. A caller cannot tell them apart.
import {
  logVerbosity,
  Server,
  ServerCredentials,
  setLogVerbosity,
  type ServerInterceptor,
  type ServerMethodDefinition,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { OnLimit } from "../../../contract/limit-names.ts";
import { firstWindow } from "../../http2/frames.ts";
import { ServedConnections, type PortLimits } from "../../http2/http2-connection.ts";
import { GrpcCall } from "../../http2/grpc-call.ts";
import type { Http2Stream } from "../../http2/http2-stream.ts";
import type { RequestHead } from "../../http2/request-head.ts";
import { serveCall, type ServedMethod } from "../../http2/served-calls.ts";
import { InvariantViolation } from "../../../base/assert.ts";

/** Concurrent calls. */
export const callsPerConnection = 128;

/** The size limits of one message. */
export const messageBytes = {
  /** The largest request is a batch (contract/batch.ts). */
  received: 2.5 * 1024 * 1024,
  /** The default limit of gRPC clients. A page of 100 secrets fits. */
  sent: 4 * 1024 * 1024,
} as const;

/** The limits of a connection, which may be unauthenticated. */
export const callerLimits: PortLimits = {
  streams: callsPerConnection,
  windowBytes: firstWindow,
  heldBytes: 10 * 1024 * 1024,
  brokenStreams: { capacity: 1_000, perSecond: 33 },
  idleFrames: { capacity: 1_000, perSecond: 100 },
  keepAlive: { silentMs: 60_000, answerMs: 20_000, lookEveryMs: 1_000 },
};

export const grpcServers = ["grpc-js", "lean"] as const;

/** `lean` is our own, and faster (http2/DESIGN.md). */
export type GrpcServer = (typeof grpcServers)[number];

export const defaultGrpcServer: GrpcServer = "lean";

export interface FrontEnd extends Pick<Server, "addService"> {
  /** The socket has completed its TLS handshake. */
  injectConnection(socket: Socket): void;
  /** Accepts no new calls; resolves when all calls and connections have ended. */
  shutdown(): Promise<void>;
  /** Destroys every connection. */
  cut(): void;
}

export interface FrontEndOptions {
  /** Runs on every call, including calls of unknown methods. */
  readonly interceptor: ServerInterceptor;
  /** Lets the lean server skip the layers of grpc-js. Returns whether it took the call. */
  readonly shortPath?: (stream: Http2Stream, head: RequestHead, peer: string) => boolean;
  /** A connection is closed at this age, and its callers reconnect. */
  readonly ageMs: number;
  /** Receives the connection limits that the lean server enforces. */
  readonly onLimit?: OnLimit | undefined;
}

export function openFrontEnd(kind: GrpcServer, options: FrontEndOptions): FrontEnd {
  return kind === "lean" ? new LeanServer(options) : grpcJsFrontEnd(options);
}

function grpcJsFrontEnd({ interceptor, ageMs }: FrontEndOptions): FrontEnd {
  // grpc-js would print a header that it rejects, such as a token with one stray character.
  setLogVerbosity(logVerbosity.NONE);
  const server = new Server({
    "grpc.max_receive_message_length": messageBytes.received,
    "grpc.max_send_message_length": messageBytes.sent,
    "grpc.max_concurrent_streams": callsPerConnection,
    // Channelz keeps statistics for every call, and nothing reads them.
    "grpc.enable_channelz": 0,
    // In megabytes.
    "grpc-node.max_session_memory": 10,
    "grpc.keepalive_time_ms": 60_000,
    "grpc.keepalive_timeout_ms": 20_000,
    "grpc.keepalive_permit_without_calls": 1,
    "grpc.max_connection_age_ms": ageMs,
    "grpc.max_connection_age_grace_ms": 30_000,
    interceptors: [interceptor],
  });
  takeUnknownMethods(server);
  // The listener terminates TLS, so the server treats connections as plaintext.
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  return {
    addService: server.addService.bind(server),
    injectConnection: (socket) => {
      injector.injectConnection(socket);
    },
    shutdown: () =>
      new Promise((resolve, reject) => {
        server.tryShutdown((error) => {
          if (error === undefined) resolve();
          else reject(error);
        });
      }),
    cut: () => {
      server.forceShutdown();
    },
  };
}

type Method = ServerMethodDefinition<unknown, unknown> & ServedMethod;

/** src/core/http2/DESIGN.md lists what it leaves out. */
export class LeanServer {
  readonly #options: FrontEndOptions;
  readonly #methods = new Map<string, Method>();
  readonly #connections: ServedConnections;

  constructor(options: FrontEndOptions) {
    const { ageMs, onLimit } = options;
    this.#options = options;
    this.#connections = new ServedConnections({ limits: callerLimits, ageMs, onLimit });
  }

  addService(service: ServiceDefinition, implementation: UntypedServiceImplementation): void {
    for (const [name, method] of Object.entries(service)) {
      const handle = implementation[name] ?? implementation[method.originalName ?? ""];
      if (handle === undefined) continue;
      this.#methods.set(method.path, { ...method, handle });
    }
  }

  injectConnection(socket: Duplex & Partial<Pick<Socket, "remoteAddress" | "remotePort">>): void {
    const peer = `${socket.remoteAddress ?? ""}:${socket.remotePort ?? 0}`;
    this.#connections.serve(socket, (stream, head) => {
      this.#accept(stream, head, peer);
    });
  }

  shutdown(): Promise<void> {
    return this.#connections.shutdown();
  }

  cut(): void {
    this.#connections.cut();
  }

  #accept(stream: Http2Stream, head: RequestHead, peer: string): void {
    const { shortPath, interceptor } = this.#options;
    if (shortPath?.(stream, head, peer) === true) return;
    const method = this.#methods.get(head.path) ?? { ...unknownMethod(head.path), handle: nothing };
    const call = new GrpcCall(stream, head, { peer, method, messageBytes });
    serveCall(interceptor(method, call), method);
  }
}

function nothing(): object {
  return {};
}

/** Whether the method is the placeholder for an unknown path. */
export function isUnknown({
  requestDeserialize,
}: Pick<ServerMethodDefinition<unknown, unknown>, "requestDeserialize">): boolean {
  return requestDeserialize === nothing;
}

function unknownMethod(path: string): ServerMethodDefinition<unknown, unknown> {
  return {
    path,
    requestStream: false,
    responseStream: false,
    requestDeserialize: nothing,
    responseSerialize: () => Buffer.alloc(0),
  };
}

/**
 * grpc-js rejects an unknown method before any interceptor, without authentication or details. This
 * gives every path a method, which the interceptor rejects like any other call.
 */
function takeUnknownMethods(server: Server): void {
  // grpc-js has no public API for this, so a release that changes it fails at startup.
  const handlers: unknown = Reflect.get(server, "handlers");
  if (!(handlers instanceof Map)) throw new InvariantViolation("grpc-js has no map of handlers");
  const known = handlers as Map<string, object>;
  const find = known.get.bind(known);
  known.get = (path) => find(path) ?? unknownHandler(path);
}

function unknownHandler(path: string): object {
  const { requestDeserialize, responseSerialize } = unknownMethod(path);
  const codecs = { deserialize: requestDeserialize, serialize: responseSerialize };
  return { ...codecs, type: "unary", path, func: nothing };
}
