// The server of gRPC that takes little time: the services and interceptors of grpc-js, on an HTTP/2
// of our own. What it leaves out stands in DESIGN.md.
import type {
  ServerInterceptor,
  ServerMethodDefinition,
  ServiceDefinition,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { OnLimit } from "../../observability/limit-names.ts";
import type { CallGuard } from "../grpc/guarded-calls.ts";
import { servedUnary, type ServedUnary } from "../grpc/unary.ts";
import { unknownMethod } from "../grpc/unknown-methods.ts";
import { GrpcCall, answerWithoutCall } from "../../http2/grpc-call.ts";
import { Http2Connection } from "../../http2/http2-connection.ts";
import type { Http2Stream } from "../../http2/http2-stream.ts";
import type { RequestHead } from "../../http2/request-head.ts";
import { serveCall, type ServedMethod } from "../../http2/served-calls.ts";
import { UnaryAnswering } from "./unary-answering.ts";

/** How often connections are looked at on which nothing happens. */
const lookEveryMs = 1_000;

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
  readonly #connections = new Set<Http2Connection>();
  #looking: NodeJS.Timeout | undefined;
  #onClosed: (() => void) | undefined;

  constructor(options: LeanServerOptions) {
    this.#options = options;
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
    const connection = new Http2Connection(socket, {
      accept: (stream, head) => {
        this.#accept(stream, head, peer);
      },
      ageMs: this.#options.ageMs,
      onLimit: this.#options.onLimit,
    });
    this.#connections.add(connection);
    socket.once("close", () => {
      this.#connections.delete(connection);
      this.#tellClosed();
    });
    this.#looking ??= setInterval(() => {
      for (const each of this.#connections) each.look(performance.now());
    }, lookEveryMs).unref();
    if (this.#onClosed !== undefined) connection.close();
  }

  /** Takes no new calls; resolves when those under way have ended, and every connection. */
  shutdown(): Promise<void> {
    return new Promise((resolve) => {
      this.#onClosed = resolve;
      for (const connection of this.#connections) connection.close();
      this.#tellClosed();
    });
  }

  /** Ends every connection in the middle of a word. */
  cut(): void {
    for (const connection of this.#connections) connection.cut();
  }

  #tellClosed(): void {
    if (this.#onClosed === undefined || this.#connections.size > 0) return;
    clearInterval(this.#looking);
    this.#onClosed();
  }

  #accept(stream: Http2Stream, head: RequestHead, peer: string): void {
    if (!head.contentType.startsWith("application/grpc")) {
      answerWithoutCall(stream, [[":status", "415"]]);
      return;
    }
    const method = this.#methods.get(head.path) ?? nobodys(head.path);
    const { guard, interceptor } = this.#options;
    if (guard !== undefined && method.unary !== undefined) {
      const { metadata } = head;
      const { completed } = guard;
      const call = new GrpcCall(stream, head, { peer, method, completed });
      new UnaryAnswering(call, { method, metadata, peer }, { guard, served: method.unary }).begin();
    } else {
      const call = new GrpcCall(stream, head, { peer, method });
      serveCall(interceptor(method, call), method);
    }
  }
}

function nobodys(path: string): Method {
  return { ...unknownMethod(path), handle: () => undefined };
}
