// The only HTTP client for anything outside the deployment. A request has a deadline and a limit on
// the response, follows no redirect, and goes through HTTPS_PROXY. The caller must check which
// hosts a user may name (services/outbound-hosts.ts).
import {
  Agent as PlainAgent,
  request as plainRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type OutgoingHttpHeaders,
} from "node:http";
import { Agent, request as tlsRequest, type AgentOptions, type RequestOptions } from "node:https";
import type { Duplex } from "node:stream";
import { packageVersion } from "./package-folder.ts";
import { pinnedTo, proxyFor, tunnel, type Route } from "./outbound-proxy.ts";
import { systemCas, systemContext } from "./system-cas.ts";

export interface TlsOptions {
  /** Trusted instead of the system's CAs. */
  readonly ca?: string | string[] | undefined;
  /** Whether `ca` may be an intermediate or a leaf. */
  readonly allowPartialTrustChain?: boolean;
  /** False only for a request without a credential, whose response is not trusted. */
  readonly rejectUnauthorized?: boolean;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export interface OutboundRequest extends TlsOptions, Pick<Route, "addresses"> {
  readonly method?: string;
  readonly headers?: OutgoingHttpHeaders | undefined;
  readonly body?: string | Uint8Array | undefined;
  /** In place of the URL's path and query, which a URL would normalize. */
  readonly path?: string;
  /** Also ends the reading of the body. A transfer of any length has `idleMs` instead. */
  readonly signal: AbortSignal | undefined;
  readonly idleMs?: number;
  /** From `keepAliveAgent`. Without it, each request has a connection of its own. */
  readonly agent?: PlainAgent;
}

export interface OutboundResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** Also for the AWS SDK, whose requests then go through the proxy too. */
export class OutboundAgent extends Agent {
  readonly #route: Partial<Route> & { readonly timeoutMs?: number };

  constructor(options: AgentOptions, route: Partial<Route> & { readonly timeoutMs?: number } = {}) {
    super(options);
    this.#route = route;
  }

  override createConnection(
    given: RequestOptions,
    onSocket: (error: Error | null, socket?: Duplex) => void,
  ): Duplex | undefined {
    const options = { ...given, ...(given.ca === undefined && systemTrust(given)) };
    const target = { host: options.host ?? "", port: Number(options.port) };
    const proxy = proxyFor(target);
    if (proxy === undefined) return super.createConnection(options) ?? undefined;
    const { addresses, timeoutMs = 30_000, signal = AbortSignal.timeout(timeoutMs) } = this.#route;
    tunnel(proxy, { ...target, addresses, signal })
      .then(
        (socket) => super.createConnection({ ...options, socket } as RequestOptions) ?? undefined,
      )
      .then((socket) => {
        onSocket(null, socket);
      }, onSocket);
    return undefined;
  }
}

/** A client certificate needs a context of its own. */
function systemTrust({ cert }: RequestOptions): object {
  return cert === undefined ? { secureContext: systemContext() } : { ca: systemCas() };
}

export function keepAliveAgent(url: URL): PlainAgent {
  return url.protocol === "https:"
    ? new OutboundAgent({ keepAlive: true })
    : new PlainAgent({ keepAlive: true });
}

/** Resolves when the response begins. The caller reads or destroys its body. */
export function openRequest(url: URL | string, request: OutboundRequest): Promise<IncomingMessage> {
  const { body, addresses, idleMs, agent, headers: own, ...rest } = request;
  const isTls = new URL(url).protocol === "https:";
  const length = body === undefined ? {} : { "content-length": Buffer.byteLength(body) };
  const headers = { "user-agent": `holdfast/${packageVersion()}`, ...own, ...length };
  const route = { addresses, ...(rest.signal && { signal: rest.signal }) };
  return new Promise((resolve, reject) => {
    const connection = {
      ...pinnedTo(addresses),
      agent: agent ?? (isTls && new OutboundAgent({}, route)),
      timeout: idleMs,
    };
    const sent = (isTls ? tlsRequest : plainRequest)(
      url,
      { ...rest, ...connection, headers },
      resolve,
    );
    sent.on("timeout", () => sent.destroy(new Error(`no data for ${(idleMs ?? 0) / 1_000} s`)));
    sent.on("error", reject).end(body);
  });
}

/** Rejects with an error that `failureOf` describes. */
export async function sendRequest(
  url: URL | string,
  {
    maxBytes,
    ...request
  }: OutboundRequest & { readonly signal: AbortSignal; readonly maxBytes: number },
): Promise<OutboundResponse> {
  const response = await openRequest(url, request);
  const { statusCode: status = 0, headers } = response;
  return {
    status,
    headers,
    body: (await readAtMost(response, maxBytes, "The response")).toString(),
  };
}

export class TooLongError extends Error {
  override readonly name = "TooLongError";
}

/** Rejects with `TooLongError`, which names the stream as `what`. */
export async function readAtMost(
  stream: AsyncIterable<Uint8Array>,
  maxBytes: number,
  what: string,
): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > maxBytes) throw new TooLongError(`${what} is larger than ${maxBytes / 1024} KiB`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** A code such as ECONNREFUSED, or one of our own messages. Any other might contain the URL. */
export function failureOf(error: unknown): string {
  const { name, code, message } = error as NodeJS.ErrnoException;
  return ["ProxyError", "TooLongError"].includes(name) ? message : (code ?? name);
}
