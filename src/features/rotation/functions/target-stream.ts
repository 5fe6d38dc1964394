// The connection to a target, which may be hostile. It must connect within ten seconds, and is
// destroyed when its step aborts or the target sends more data than any rotation needs.
import { connect, type Socket } from "node:net";
import { addAbortSignal, Duplex } from "node:stream";
import type { Address } from "./login.ts";
import { RotationError } from "./rotation-function.ts";
import { withinLimit } from "./four-steps.ts";

/** Applies to connecting, and separately to logging in. */
export const connectLimitMs = 10_000;

const goodbyeLimitMs = 1000;

/** Total bytes received on one connection. A user with many grants needs about 100 kB. */
const maxReceivedBytes = 1024 * 1024;

/** Opens a TCP connection to the login's host and port. Throws `transport`. */
export async function connectTo(login: Address, signal: AbortSignal): Promise<TargetStream> {
  const socket = await withinLimit(signal, connectLimitMs, (limit) => connected(login, limit));
  return new TargetStream(socket, login.host, signal);
}

async function connected(login: Address, limit: AbortSignal): Promise<Socket> {
  const place = `${login.host}:${login.port}`;
  const socket = connect({ host: login.host, port: login.port, noDelay: true });
  return await new Promise((resolve, reject) => {
    const fail = (reason: string): void => {
      socket.destroy();
      reject(
        new RotationError(
          "transport",
          `${place} cannot be reached: ${reason}. Check the host, the port and any firewall.`,
        ),
      );
    };
    const giveUp = (): void => {
      fail("the connection timed out");
    };
    if (limit.aborted) {
      giveUp();
      return;
    }
    limit.addEventListener("abort", giveUp, { once: true });
    socket.once("error", (error: NodeJS.ErrnoException) => {
      fail(error.code ?? "the connection failed");
    });
    socket.once("connect", () => {
      limit.removeEventListener("abort", giveUp);
      socket.removeAllListeners("error");
      resolve(socket);
    });
  });
}

/**
 * A connected socket for a driver, which may layer TLS on top. For drivers that call `connect`
 * themselves, it just emits the `connect` event.
 */
export class TargetStream extends Duplex {
  /** As on `Socket`: Node.js verifies the certificate against this if a driver names no host. */
  readonly _host: string;
  readonly #socket: Socket;
  #receivedBytes = 0;

  constructor(socket: Socket, host: string, signal: AbortSignal) {
    super();
    this._host = host;
    this.#socket = socket;
    addAbortSignal(signal, this);
    socket.on("data", (bytes: Buffer) => {
      this.#receive(bytes);
    });
    socket.on("end", () => this.push(null));
    socket.on("error", (error) => this.destroy(error));
    socket.on("close", () => this.destroy());
  }

  /** Waits up to a second for the graceful shutdown `goodbye`, then destroys the stream. */
  async close(goodbye: Promise<unknown>): Promise<void> {
    const closeTimer = setTimeout(() => this.destroy(), goodbyeLimitMs);
    await goodbye.finally(() => {
      clearTimeout(closeTimer);
      this.destroy();
    });
  }

  connect(): this {
    process.nextTick(() => this.emit("connect"));
    return this;
  }

  // No-ops: the socket options that drivers set are already set, or controlled by the step.
  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  setTimeout(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  override _read(): void {
    this.#socket.resume();
  }

  override _write(bytes: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    this.#socket.write(bytes, done);
  }

  override _final(done: () => void): void {
    this.#socket.end(done);
  }

  /** Defers the close event, so that a driver first gets the error that TLS emits in this tick. */
  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#socket.destroy();
    setImmediate(done, error);
  }

  #receive(bytes: Buffer): void {
    this.#receivedBytes += bytes.length;
    if (this.#receivedBytes > maxReceivedBytes) {
      this.destroy(
        new RotationError(
          "transport",
          "The target sent more than 1 MiB. Check that the host and port are the database's.",
        ),
      );
      return;
    }
    if (!this.push(bytes)) this.#socket.pause();
  }
}
