// Our client without a socket, and a server that says whatever a test wants, frame by frame.
import { Duplex } from "node:stream";
import { callHead, type CallRequest } from "../../../src/core/http2/client-call.ts";
import { FrameReader } from "../../../src/core/http2/frame-parser.ts";
import { firstWindow } from "../../../src/core/http2/frames.ts";
import { Http2Client, type ClientLimits } from "../../../src/core/http2/http2-client.ts";
import { withHead } from "../../../src/core/http2/grpc-call.ts";
import { join, type Bytes } from "../../fuzz/byte-mutator.ts";
import { frame, literal } from "../../fuzz/wire-inputs.ts";

const head = callHead(new URL("https://localhost/test.Test/Echo"));

export const noSettings = frame(4, 0, 0);

/** A whole answer, and that all is well. */
export function answered(id: number, text: string): Bytes {
  return join(
    frame(1, 4, id, literal(":status", "200")),
    frame(0, 0, id, join(withHead(Buffer.from(text)))),
    frame(1, 5, id, literal("grpc-status", "0")),
  );
}

export class ScriptedServer implements Disposable {
  readonly client: Http2Client;
  readonly socket: Duplex;
  /** Of all calls, in the order in which they ended. */
  readonly endings: string[] = [];
  readonly #heard: { readonly type: number; readonly id: number }[] = [];

  constructor(limits: Partial<ClientLimits> = {}) {
    const frames = new FrameReader((type, _flags, id) => this.#heard.push({ type, id }));
    this.socket = new Duplex({
      read: () => undefined,
      write: (chunk: Buffer, _encoding, callback) => {
        frames.read(chunk);
        callback();
      },
    });
    this.client = new Http2Client(this.socket, {
      messageBytes: 1_000,
      windowBytes: firstWindow,
      ...limits,
    });
  }

  call(request: Partial<CallRequest> = {}) {
    return this.client.call({
      head,
      body: withHead(Buffer.of(1)),
      shape: "unary",
      deadlineMs: Infinity,
      onMessage: () => undefined,
      onEnd: ({ kind }) => this.endings.push(kind),
      ...request,
    });
  }

  /** Resolves when the client has written what it has to say to that. */
  async say(...frames: readonly Bytes[]): Promise<void> {
    this.socket.emit("data", Buffer.concat(frames));
    await new Promise(setImmediate);
  }

  /** The stream of each frame of this type that the client has written. */
  streamsOf(wanted: number): readonly number[] {
    return this.#heard.filter(({ type }) => type === wanted).map(({ id }) => id);
  }

  [Symbol.dispose](): void {
    this.client.close();
  }
}
