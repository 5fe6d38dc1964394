// A connection of HTTP/1.1 over TLS that is kept, with one request at a time on it: what node:https
// does besides takes more time than a call may.
import { connect, createSecureContext, type SecureContext, type TLSSocket } from "node:tls";

export interface HttpAnswer {
  /** 0 when the connection broke or time ran out. */
  readonly status: number;
  readonly bodyBytes: number;
}

interface ReadHead extends HttpAnswer {
  /** Whether the server closes the connection after it. */
  readonly isLast: boolean;
}

interface HttpsOptions {
  readonly host: string;
  readonly port: number;
  readonly secureContext: SecureContext;
  /** After this long without a word from the server it is given up. */
  readonly timeoutMs: number;
}

const endOfHead = "\r\n\r\n";

/** As many connections to one endpoint as there are requests in flight. */
export class HttpsPool {
  /** For the Host header. */
  readonly host: string;
  readonly #options: HttpsOptions;
  readonly #free: HttpsConnection[] = [];

  constructor(endpoint: string, timeoutMs: number, ca: string) {
    const { host, hostname, port } = new URL(endpoint);
    // OpenSSL's default, fixed because a host's configuration may prefer a much slower curve.
    const secureContext = createSecureContext({ ca, ecdhCurve: "X25519" });
    this.host = host;
    this.#options = { host: hostname, port: Number(port), secureContext, timeoutMs };
  }

  /** `isFresh`: on a connection of its own, with a full handshake, as a new process would. */
  async call(request: string, isFresh = false): Promise<HttpAnswer> {
    let connection = isFresh ? undefined : this.#free.pop();
    while (connection?.isOpen === false) connection = this.#free.pop();
    connection ??= new HttpsConnection(this.#options);
    const answer = await connection.call(request);
    if (connection.isOpen && !isFresh) this.#free.push(connection);
    else connection.close();
    return answer;
  }

  close(): void {
    for (const connection of this.#free.splice(0)) connection.close();
  }
}

class HttpsConnection {
  readonly #socket: TLSSocket;
  #resolve: ((answer: HttpAnswer) => void) | undefined;
  /** The beginning of an answer whose head has not come whole. */
  #start = "";
  #head: ReadHead | undefined;
  #missingBytes = 0;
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
    // What went wrong is told by the status.
    this.#socket.on("error", () => undefined);
    this.#socket.on("close", () => {
      this.close();
    });
  }

  /** `request`: with its head. The one before it has been answered. */
  call(request: string): Promise<HttpAnswer> {
    return new Promise((resolve) => {
      this.#resolve = resolve;
      this.#socket.write(request, "latin1");
    });
  }

  close(): void {
    this.isOpen = false;
    this.#socket.destroy();
    this.#answer({ status: 0, bodyBytes: 0 });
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
    if (this.#missingBytes > 0) return;
    const answer = this.#head;
    this.#head = undefined;
    if (answer.isLast) this.isOpen = false;
    this.#answer(answer);
  }

  #answer(answer: HttpAnswer): void {
    const resolve = this.#resolve;
    this.#resolve = undefined;
    resolve?.(answer);
  }
}

/** Of a server that says how long its answers are. */
function readHead(head: string): ReadHead {
  const length = /\r\ncontent-length: (\d+)/i.exec(head)?.[1];
  if (length === undefined) throw new Error(`An answer has no length: ${head}`);
  return {
    status: Number(head.slice("HTTP/1.1 ".length, "HTTP/1.1 200".length)),
    bodyBytes: Number(length),
    isLast: /\r\nconnection: close/i.test(head),
  };
}
