// A gRPC client for the benchmark: constant headers, and messages of protobuf that are texts put
// together. That of grpc-js takes more time for a call than the server does: it would be measured.
import { headerBlock } from "../../src/http2/header-block.ts";
import { messageHeadBytes } from "../../src/http2/message-reader.ts";
import { Http2Client, type ClientOptions, type GrpcAnswer } from "./http2-client.ts";

export interface GrpcAccess {
  readonly tls: ClientOptions["tls"];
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

  /** `path`: of the method, such as `/package.Service/Method`. `message`: of ASCII. */
  async call(path: string, message: string): Promise<GrpcAnswer> {
    const head = this.#heads.get(path) ?? this.#prepareHead(path);
    const body = Buffer.allocUnsafe(messageHeadBytes + message.length);
    body[0] = 0;
    body.writeUInt32BE(message.length, 1);
    body.write(message, messageHeadBytes, "latin1");
    for (;;) {
      const answer = await this.#connected().call(head, body);
      if (answer !== "not_taken") return answer;
    }
  }

  close(): void {
    this.#connection?.close();
  }

  #prepareHead(path: string): Buffer {
    const { tls, token } = this.#access;
    const head = headerBlock([
      [":method", "POST"],
      [":scheme", tls === undefined ? "http" : "https"],
      [":path", path],
      [":authority", this.#endpoint],
      ["content-type", "application/grpc"],
      ["te", "trailers"],
      ...(token === undefined ? [] : [["authorization", `Bearer ${token}`] as const]),
    ]);
    this.#heads.set(path, head);
    return head;
  }

  /** Connects with the first call, and again after the connection has ended. */
  #connected(): Http2Client {
    if (this.#connection?.isOpen === true) return this.#connection;
    const [host = "", port] = this.#endpoint.split(":");
    const target = { host, port: Number(port), tls: this.#access.tls };
    this.#connection = new Http2Client({ ...target, timeoutMs: this.#timeoutMs });
    return this.#connection;
  }
}

/** A field of protobuf with a text of ASCII; a message is its fields, one after the other. */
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
