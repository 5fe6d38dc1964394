// The connection to a target, which may be hostile: it has ten seconds to be there, ends with the
// step it belongs to, and is cut when the target says more than any rotation needs to hear.
import { connect, type Socket } from "node:net";
import { addAbortSignal, Duplex } from "node:stream";
import type { Address } from "./login.ts";
import { RotationError } from "./rotation-function.ts";
import { withinLimit } from "./four-steps.ts";

/** For the connection, and again for the login on it. */
export const connectLimitMs = 10_000;

const goodbyeLimitMs = 1000;

/** Of everything a target says on one connection. Grants of a busy user are some 100 kB. */
const heardLimitBytes = 1024 * 1024;

/** Connects to where a login leads. Throws `transport`. */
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
 * A connected socket for a driver, which may put TLS on top. Drivers that want to connect it
 * themselves are told that it is done.
 */
export class TargetStream extends Duplex {
  /** What Node checks a certificate against when a driver forgets to say (as of a `Socket`). */
  readonly _host: string;
  readonly #socket: Socket;
  #heardBytes = 0;

  constructor(socket: Socket, host: string, signal: AbortSignal) {
    super();
    this._host = host;
    this.#socket = socket;
    addAbortSignal(signal, this);
    socket.on("data", (bytes: Buffer) => {
      this.#hear(bytes);
    });
    socket.on("end", () => this.push(null));
    socket.on("error", (error) => this.destroy(error));
    socket.on("close", () => this.destroy());
  }

  /** Gives both sides a moment to end it together, then cuts it. */
  async close(goodbye: Promise<unknown>): Promise<void> {
    const patience = setTimeout(() => this.destroy(), goodbyeLimitMs);
    await goodbye.finally(() => {
      clearTimeout(patience);
      this.destroy();
    });
  }

  connect(): this {
    process.nextTick(() => this.emit("connect"));
    return this;
  }

  // What drivers set on a socket is set already, or is the step's to decide.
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

  /** TLS on top that cuts it says why in the same turn: who hears only of the end loses that. */
  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#socket.destroy();
    setImmediate(done, error);
  }

  #hear(bytes: Buffer): void {
    this.#heardBytes += bytes.length;
    if (this.#heardBytes > heardLimitBytes) {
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
