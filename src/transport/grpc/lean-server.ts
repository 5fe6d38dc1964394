// The server of gRPC that takes little time: the services and interceptors of grpc-js, on an HTTP/2
// of our own. What it leaves out stands in src/http2/DESIGN.md.
import type {
  ServerInterceptor,
  ServerMethodDefinition,
  ServiceDefinition,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { GrpcCall } from "../../http2/grpc-call.ts";
import { ServedConnections } from "../../http2/http2-connection.ts";
import type { Http2Stream } from "../../http2/http2-stream.ts";
import type { RequestHead } from "../../http2/request-head.ts";
import { serveCall, type ServedMethod } from "../../http2/served-calls.ts";
import type { OnLimit } from "../../observability/limit-names.ts";
import { callerLimits, messageBytes } from "./call-limits.ts";
import type { CallGuard } from "./guarded-calls.ts";
import { servedUnary, type ServedUnary } from "./unary.ts";
import { unknownMethod } from "./unknown-methods.ts";
import { UnaryAnswering } from "./unary-answering.ts";

export interface LeanServerOptions {
  readonly interceptor: ServerInterceptor;
  /** Does what the interceptor does, for the methods that need none: those that `unary` made. */
  readonly guard?: CallGuard;
  /** Of a connection: it is closed then, and its callers connect again. */
  readonly ageMs: number;
  readonly onLimit?: OnLimit | undefined;
}

type Method = ServerMethodDefinition<unknown, unknown> &
  ServedMethod & { readonly unary?: ServedUnary | undefined };

export class LeanServer {
  readonly #options: LeanServerOptions;
  readonly #methods = new Map<string, Method>();
  readonly #connections: ServedConnections;

  constructor(options: LeanServerOptions) {
    const { ageMs, onLimit } = options;
    this.#options = options;
    this.#connections = new ServedConnections({ limits: callerLimits, ageMs, onLimit });
  }

  addService(service: ServiceDefinition, implementation: UntypedServiceImplementation): void {
    for (const [name, method] of Object.entries(service)) {
      const handle = implementation[name] ?? implementation[method.originalName ?? ""];
      if (handle === undefined) continue;
      this.#methods.set(method.path, { ...method, handle, unary: servedUnary(handle) });
    }
  }

  /** `socket` has shaken hands, and has said nothing since. */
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
    const method = this.#methods.get(head.path) ?? nobodys(head.path);
    const { guard, interceptor } = this.#options;
    if (guard !== undefined && method.unary !== undefined) {
      const { metadata } = head;
      const { completed } = guard;
      const call = new GrpcCall(stream, head, { peer, method, messageBytes, completed });
      new UnaryAnswering(call, { method, metadata, peer }, { guard, served: method.unary }).begin();
    } else {
      const call = new GrpcCall(stream, head, { peer, method, messageBytes });
      serveCall(interceptor(method, call), method);
    }
  }
}

function nobodys(path: string): Method {
  return { ...unknownMethod(path), handle: () => undefined };
}
