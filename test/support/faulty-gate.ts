// A TCP proxy on loopback between a node and a server, at which a test makes that server fail.
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";

export const faults = ["throw", "hang", "return nonsense"] as const;
export type Fault = (typeof faults)[number];

export class FaultyGate implements AsyncDisposable {
  /** The port of the server on 127.0.0.1. */
  target = 0;
  /** Whether a caller has met the present fault. For a hang, it must also have given up. */
  wasMet = false;
  #fault: Fault | undefined;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((socket) => {
    this.#meet(this.#keep(socket));
  });

  static async open(): Promise<FaultyGate> {
    const gate = new FaultyGate();
    await once(gate.#server.listen(0, "127.0.0.1"), "listening");
    return gate;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** It also cuts the open connections, so that every later call meets the new behaviour. */
  set(fault: Fault | undefined): void {
    this.#fault = fault;
    this.wasMet = false;
    for (const socket of this.#sockets) socket.destroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.set(undefined);
    await this.#server[Symbol.asyncDispose]();
  }

  #keep(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on("error", () => undefined).once("close", () => this.#sockets.delete(socket));
  }

  #meet(socket: Socket): void {
    const fault = this.#fault;
    if (fault === undefined) {
      const server = this.#keep(connect(this.target, "127.0.0.1"));
      socket.pipe(server).pipe(socket);
      server.once("error", () => socket.destroy());
      socket.once("error", () => server.destroy());
    } else if (fault === "hang") {
      const note = (): void => void (this.wasMet = true);
      socket.resume().once("end", note).once("error", note);
    } else {
      socket.once("data", () => {
        this.wasMet = true;
        if (fault === "throw") socket.resetAndDestroy();
        else socket.end(Buffer.alloc(4_096, "\xff\0nonsense\r\n", "latin1"));
      });
    }
  }
}
