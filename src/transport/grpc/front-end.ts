// The two servers that can stand behind the port of gRPC. Whoever calls cannot tell which it is.
import { Server, ServerCredentials, type ServerInterceptor } from "@grpc/grpc-js";
import type { Socket } from "node:net";
import type { OnLimit } from "../../observability/limit-names.ts";
import { LeanServer } from "./lean-server.ts";
import { callsPerConnection, messageBytes } from "./call-limits.ts";
import type { CallGuard } from "./guarded-calls.ts";
import { takeUnknownMethods } from "./unknown-methods.ts";

export const grpcServers = ["grpc-js", "lean"] as const;

/** That of grpc-js, or our own, which takes less time for a call (http2/DESIGN.md). */
export type GrpcServer = (typeof grpcServers)[number];

export const defaultGrpcServer: GrpcServer = "lean";

export interface FrontEnd extends Pick<Server, "addService"> {
  /** Of a connection that speaks TLS already. */
  injectConnection(socket: Socket): void;
  /** Takes no new calls; resolves when those under way have ended, and every connection. */
  shutdown(): Promise<void>;
  /** Ends every connection in the middle of a word. */
  cut(): void;
}

export interface FrontEndOptions {
  /** Every call passes it, also of a method that is not there. */
  readonly interceptor: ServerInterceptor;
  /** What the interceptor is made of, for a server that can do without. */
  readonly guard?: CallGuard;
  readonly ageMs: number;
  /** Told of the limits of connections that grpc-js tells nobody of. */
  readonly onLimit?: OnLimit | undefined;
}

export function openFrontEnd(kind: GrpcServer, options: FrontEndOptions): FrontEnd {
  return kind === "lean" ? new LeanServer(options) : grpcJsFrontEnd(options);
}

function grpcJsFrontEnd({ interceptor, ageMs }: FrontEndOptions): FrontEnd {
  const server = new Server({
    "grpc.max_receive_message_length": messageBytes.received,
    "grpc.max_send_message_length": messageBytes.sent,
    "grpc.max_concurrent_streams": callsPerConnection,
    // Nobody reads its statistics, which are kept for every call.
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
  // To the server they are plain: TLS is the listener's.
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
