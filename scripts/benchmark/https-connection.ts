// A minimal keep-alive HTTP/1.1 client over TLS, with one request at a time per connection. The
// overhead of node:https would distort the measurement.
import { connect, createSecureContext, type SecureContext, type TLSSocket } from "node:tls";

export interface HttpResponse {
  /** 0 if the connection failed or the request timed out. */
  readonly status: number;
  readonly bodyBytes: number;
}

interface ReadHead extends HttpResponse {
  /** Whether the server closes the connection after it. */
  readonly isLast: boolean;
  /** Vault sends a large body in chunks. Its `bodyBytes` is 0 until the last one. */
  readonly isChunked: boolean;
}

interface HttpsOptions {
  readonly host: string;
  readonly port: number;
  readonly localAddress: string | undefined;
  readonly secureContext: SecureContext;
  /** The connection is closed after this long without data from the server. */
  readonly timeoutMs: number;
}

const endOfHead = "\r\n\r\n";
/** No JSON text from a server contains these bytes. */
const lastChunk = "\r\n0\r\n\r\n";

/** As many connections to one endpoint as there are requests in flight. */
export class HttpsPool {
  /** For the Host header. */
  readonly host: string;
  readonly #options: HttpsOptions;
  readonly #free: HttpsConnection[] = [];

  constructor(endpoint: string, timeoutMs: number, ca: string, localAddress?: string) {
    const { host, hostname, port } = new URL(endpoint);
    // OpenSSL's default, fixed because a host's configuration may prefer a much slower curve.
    const secureContext = createSecureContext({ ca, ecdhCurve: "X25519" });
    this.host = host;
    this.#options = { host: hostname, port: Number(port), localAddress, secureContext, timeoutMs };
  }

  /** `isFresh`: use a new connection with a full handshake, as a new process would. */
  async call(request: string, isFresh = false): Promise<HttpResponse> {
    let connection = isFresh ? undefined : this.#free.pop();
    while (connection?.isOpen === false) connection = this.#free.pop();
    connection ??= new HttpsConnection(this.#options);
    const response = await connection.call(request);
    if (connection.isOpen && !isFresh) this.#free.push(connection);
    else connection.close();
    return response;
  }

  close(): void {
    for (const connection of this.#free.splice(0)) connection.close();
  }
}

class HttpsConnection {
  readonly #socket: TLSSocket;
  #resolve: ((response: HttpResponse) => void) | undefined;
  /** The bytes received so far of a response whose headers are incomplete. */
  #start = "";
  #head: ReadHead | undefined;
  #missingBytes = 0;
  #tail = "";
  isOpen = true;

  constructor({ timeoutMs, ...options }: HttpsOptions) {
    this.#socket = connect({ ...options, ALPNProtocols: ["http/1.1"] });
    this.#socket.setNoDelay(true);
    this.#socket.setTimeout(timeoutMs, () => {
      this.close();
    });
    this.#socket.on("data", (bytes: Buffer) => {
      this.#read(bytes);
    });
    // A failure is reported as status 0 when the socket closes.
    this.#socket.on("error", () => undefined);
    this.#socket.on("close", () => {
      this.close();
    });
  }

  /** `request` includes the headers. The previous request must have completed. */
  call(request: string): Promise<HttpResponse> {
    return new Promise((resolve) => {
      this.#resolve = resolve;
      this.#socket.write(request, "latin1");
    });
  }

  close(): void {
    this.isOpen = false;
    this.#socket.destroy();
    this.#settle({ status: 0, bodyBytes: 0 });
  }

  #read(bytes: Buffer): void {
    if (this.#head !== undefined) {
      this.#missingBytes -= bytes.length;
    } else {
      this.#start += bytes.toString("latin1");
      const end = this.#start.indexOf(endOfHead);
      if (end < 0) return;
      this.#head = readHead(this.#start.slice(0, end));
      this.#missingBytes = this.#head.bodyBytes - (this.#start.length - end - endOfHead.length);
      this.#start = "";
    }
    let response = this.#head;
    if (response.isChunked) {
      this.#tail = (this.#tail + bytes.subarray(-lastChunk.length).toString("latin1")).slice(
        -lastChunk.length,
      );
      if (this.#tail !== lastChunk) return;
      response = { ...response, bodyBytes: -this.#missingBytes };
    } else if (this.#missingBytes > 0) return;
    this.#head = undefined;
    if (response.isLast) this.isOpen = false;
    this.#settle(response);
  }

  #settle(response: HttpResponse): void {
    const resolve = this.#resolve;
    this.#resolve = undefined;
    resolve?.(response);
  }
}

/** Parses the response headers. Throws if they do not tell where the body ends. */
function readHead(head: string): ReadHead {
  const isChunked = /\r\ntransfer-encoding: chunked/i.test(head);
  const length = isChunked ? "0" : /\r\ncontent-length: (\d+)/i.exec(head)?.[1];
  if (length === undefined) throw new Error(`An answer has no length: ${head}`);
  return {
    status: Number(head.slice("HTTP/1.1 ".length, "HTTP/1.1 200".length)),
    bodyBytes: Number(length),
    isChunked,
    isLast: /\r\nconnection: close/i.test(head),
  };
}
