// A minimal gRPC client: constant headers, and protobuf messages built by concatenating strings.
// The grpc-js client spends more time per call than the server, and would dominate the results.
import { connect as connectPlain } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { hostAndPort } from "../../src/base/host-and-port.ts";
import { callHead, type CallRequest } from "../../src/core/http2/client-call.ts";
import { Http2Client, type ClientLimits } from "../../src/core/http2/http2-client.ts";
import { messageHeadBytes } from "../../src/core/http2/grpc-call.ts";

/** So large that flow control never makes a server wait. */
const limits: ClientLimits = { messageBytes: 2 ** 30, windowBytes: 2 ** 30 };

export interface GrpcResponse {
  /** 0 is success. Undefined if the connection failed or the call timed out. */
  readonly status: number | undefined;
  /** The size of the message, including its length prefix. */
  readonly bodyBytes: number;
}

export interface GrpcAccess {
  /** The CA that verifies the server, and the client's certificate and key. */
  readonly tls: Pick<ConnectionOptions, "ca" | "cert" | "key"> | undefined;
  readonly token?: string;
}

export class LeanGrpc {
  readonly #endpoint: string;
  readonly #access: GrpcAccess;
  readonly #timeoutMs: number;
  /** By the path of their method. */
  readonly #heads = new Map<string, Buffer>();
  #connection: Http2Client | undefined;

  /** `endpoint`: `host:port`. */
  constructor(endpoint: string, timeoutMs: number, access: GrpcAccess) {
    this.#endpoint = endpoint;
    this.#timeoutMs = timeoutMs;
    this.#access = access;
  }

  /** `path` has the form `/package.Service/Method`. `message` must be ASCII. */
  call(path: string, message: string): Promise<GrpcResponse> {
    const head = this.#heads.get(path) ?? this.#prepareHead(path);
    const body = Buffer.allocUnsafe(messageHeadBytes + message.length);
    body[0] = 0;
    body.writeUInt32BE(message.length, 1);
    body.write(message, messageHeadBytes, "latin1");
    return new Promise((resolve) => {
      let bodyBytes = 0;
      const request: CallRequest = {
        head,
        body,
        shape: "unary",
        deadlineMs: performance.now() + this.#timeoutMs,
        onMessage: ({ length }) => {
          bodyBytes += messageHeadBytes + length;
        },
        onEnd: (ending) => {
          const status = ending.kind === "answered" ? ending.status : undefined;
          if (ending.kind === "not_taken") this.#connected().call(request);
          else resolve({ status, bodyBytes });
        },
      };
      this.#connected().call(request);
    });
  }

  close(): void {
    this.#connection?.close();
  }

  #prepareHead(path: string): Buffer {
    const { tls, token } = this.#access;
    const url = new URL(`${tls === undefined ? "http" : "https"}://${this.#endpoint}${path}`);
    const head = callHead(url, token === undefined ? [] : [["authorization", `Bearer ${token}`]]);
    this.#heads.set(path, head);
    return head;
  }

  /** Connects with the first call, and again after the connection has ended. */
  #connected(): Http2Client {
    if (this.#connection?.isOpen === true) return this.#connection;
    const { tls } = this.#access;
    const target = hostAndPort(this.#endpoint);
    const socket =
      tls === undefined
        ? connectPlain(target)
        : connectTls({ ...target, ...tls, ALPNProtocols: ["h2"] });
    this.#connection = new Http2Client(socket.setNoDelay(true), limits);
    return this.#connection;
  }
}

/** Encodes a protobuf field that holds an ASCII string. Concatenate fields to form a message. */
export function textField(number: number, text: string): string {
  return varint(number * 8 + 2) + varint(text.length) + text;
}

function varint(value: number): string {
  let rest = value;
  let bytes = "";
  for (; rest >= 128; rest = Math.floor(rest / 128)) {
    bytes += String.fromCharCode((rest % 128) + 128);
  }
  return bytes + String.fromCharCode(rest);
}
