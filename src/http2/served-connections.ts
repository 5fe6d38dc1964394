// The connections of one port of gRPC: each is looked after while it lasts, and all end together.
import type { Duplex } from "node:stream";
import { answerWithoutCall } from "./grpc-call.ts";
import { Http2Connection, type ConnectionOptions } from "./http2-connection.ts";

type PortOptions = Omit<ConnectionOptions, "accept">;

export class ServedConnections {
  readonly #options: PortOptions;
  readonly #connections = new Set<Http2Connection>();
  #looking: NodeJS.Timeout | undefined;
  #onClosed: (() => void) | undefined;

  constructor(options: PortOptions) {
    this.#options = options;
  }

  /** `socket` has shaken hands, and has said nothing since. `accept` is given calls of gRPC. */
  serve(socket: Duplex, accept: ConnectionOptions["accept"]): void {
    const connection = new Http2Connection(socket, {
      ...this.#options,
      accept: (stream, head) => {
        if (head.contentType.startsWith("application/grpc")) accept(stream, head);
        else answerWithoutCall(stream, [[":status", "415"]]);
      },
    });
    this.#connections.add(connection);
    socket.once("close", () => {
      this.#connections.delete(connection);
      this.#tellClosed();
    });
    this.#looking ??= setInterval(() => {
      for (const each of this.#connections) each.look(performance.now());
    }, this.#options.limits.keepAlive.lookEveryMs).unref();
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
}
