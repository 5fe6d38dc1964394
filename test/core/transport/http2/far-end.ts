// Our HTTP/2 server on a plain port, and a far end that says whatever a test wants, frame by frame.
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import {
  ServerInterceptingCall,
  type MethodDefinition,
  type ServerInterceptor,
  type ServiceDefinition,
} from "@grpc/grpc-js";
import type { OnLimit } from "../../../../src/contract/limit-names.ts";
import { LeanServer } from "../../../../src/core/transport/grpc/server.ts";
import { frame, literal } from "../../../fuzz/wire-inputs.ts";
import { join, type Bytes } from "../../../fuzz/byte-mutator.ts";

function method(name: string): MethodDefinition<Buffer, Buffer> {
  const same = (bytes: Buffer): Buffer => bytes;
  return {
    path: `/test.Test/${name}`,
    requestStream: false,
    responseStream: false,
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
  };
}

/** `Echo` answers with what it was sent, `Wait` never does, `Deaf` reads nothing. */
const service: ServiceDefinition = {
  Echo: method("Echo"),
  Wait: method("Wait"),
  Deaf: method("Deaf"),
};

const interceptor: ServerInterceptor = ({ path }, call) =>
  new ServerInterceptingCall(call, {
    start: (begin) => {
      begin(path.endsWith("Deaf") ? { onReceiveMetadata: () => undefined } : {});
    },
  });

export function testServer(onLimit?: OnLimit): LeanServer {
  const server = new LeanServer({ interceptor, ageMs: 3_600_000, onLimit });
  server.addService(service, {
    Echo: (
      { request }: { readonly request: Buffer },
      callback: (error: null, reply: Buffer) => void,
    ) => {
      callback(null, request);
    },
    Wait: () => undefined,
    Deaf: () => undefined,
  });
  return server;
}

export interface PlainPort extends AsyncDisposable {
  readonly port: number;
  readonly server: LeanServer;
}

export async function servePlain(onLimit?: OnLimit): Promise<PlainPort> {
  const server = testServer(onLimit);
  const listener = createServer((socket) => {
    socket.on("error", () => undefined);
    server.injectConnection(socket);
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  return {
    port: (listener.address() as AddressInfo).port,
    server,
    [Symbol.asyncDispose]: async () => {
      server.cut();
      listener.close();
      await server.shutdown();
    },
  };
}

export interface HeardFrame {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  readonly content: Buffer;
}

export const greeting = join(Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), frame(4, 0, 0));

export class FarEnd implements Disposable {
  readonly heard: HeardFrame[] = [];
  readonly #socket: Socket;
  #rest = Buffer.alloc(0);
  #isClosed = false;
  #tell: () => void = () => undefined;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("error", () => undefined);
    socket.on("data", (bytes: Buffer) => {
      this.#hear(bytes);
    });
    socket.on("close", () => {
      this.#isClosed = true;
      this.#tell();
    });
  }

  static async of({ port }: PlainPort, first: Bytes = greeting): Promise<FarEnd> {
    const socket = connect(port, "127.0.0.1");
    await once(socket, "connect");
    const end = new FarEnd(socket);
    end.send(first);
    return end;
  }

  send(...frames: readonly Bytes[]): void {
    this.#socket.write(join(...frames));
  }

  /** Resolves when the server has read all that was sent, or has hung up. */
  async settled(): Promise<void> {
    this.send(frame(6, 0, 0, Uint8Array.from(Buffer.from("are you?"))));
    await this.until(({ type, flags }) => type === 6 && flags === 1);
  }

  async until(isIt: (frame: HeardFrame) => boolean): Promise<void> {
    while (!this.#isClosed && !this.heard.some(isIt)) {
      await new Promise<void>((resolve) => {
        this.#tell = resolve;
      });
    }
  }

  /** How the server has ended the connection, or else streams; nothing when it has not. */
  get ending(): string {
    const gone = this.heard.find(({ type }) => type === 7);
    if (gone !== undefined) return `connection ${gone.content.readUInt32BE(4)}`;
    const resets = this.heard.filter(({ type }) => type === 3);
    return resets
      .map(({ stream, content }) => `stream ${stream}: ${content.readUInt32BE()}`)
      .join();
  }

  /** What came of the body of a stream. */
  bodyOf(id: number): Buffer {
    const frames = this.heard.filter(({ type, stream }) => type === 0 && stream === id);
    return Buffer.concat(frames.map(({ content }) => content));
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }

  #hear(bytes: Buffer): void {
    let rest = Buffer.concat([this.#rest, bytes]);
    while (rest.length >= 9 && rest.length >= 9 + rest.readUIntBE(0, 3)) {
      const end = 9 + rest.readUIntBE(0, 3);
      const [type = 0, flags = 0] = rest.subarray(3, 5);
      const stream = rest.readUInt32BE(5);
      this.heard.push({ type, flags, stream, content: rest.subarray(9, end) });
      rest = rest.subarray(end);
    }
    this.#rest = rest;
    this.#tell();
  }
}

const callFields: readonly (readonly [string, string])[] = [
  [":method", "POST"],
  [":scheme", "https"],
  ["content-type", "application/grpc"],
];

/** The header block of a call. */
export function callBlock(name: string, more: readonly (readonly [string, string])[] = []): Bytes {
  const path = [":path", `/test.Test/${name}`] as const;
  return join(...[path, ...callFields, ...more].map((field) => literal(...field)));
}

/** Headers that end with this frame; the body comes. */
export function opened(id: number, name: string): Bytes {
  return frame(1, 4, id, callBlock(name));
}

/** A whole call, its message included. */
export function called(id: number, name: string, message: Bytes): Bytes {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return join(opened(id, name), frame(0, 1, id, join(Uint8Array.from(head), message)));
}

/** Sends bodies that never end, as much of each as the server asks for, until it ends a stream. */
export async function fillUp(end: FarEnd): Promise<void> {
  const mostOfIt = Uint8Array.from([0, 0, 0x0f, 0xff, 0xff]);
  const part = frame(0, 0, 0, new Uint8Array(16_384));
  const isOpen = (): boolean => end.ending === "";
  for (let id = 1; isOpen() && id < 40; id += 2) {
    end.send(opened(id, "Wait"), frame(0, 0, id, mostOfIt));
    part.set(number32(id), 5);
    for (let sent = 0; isOpen() && sent < 60; sent += 2) {
      const asked = end.heard.length;
      end.send(part, part);
      end.heard.splice(0, asked);
      await end.settled();
    }
  }
}

export function number32(value: number): Bytes {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return Uint8Array.from(bytes);
}
