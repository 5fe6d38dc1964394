// What the stand-ins of all destinations have in common. Each is a function from a request to a
// response, which a simulation calls directly and other tests serve on loopback.
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { loopbackCertificate, type TestCertificate } from "../../../support/test-certificates.ts";

export interface Request {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: string;
}

export interface Response {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly json?: unknown;
}

export interface StandIn {
  /** A destination of it, as `--to` names it. */
  readonly destination: string;
  readonly credential: string;
  respond(request: Request): Response;
  /** The variables of `destination`, without the ledger. */
  values(): ReadonlyMap<string, string>;
  /** A person sets or deletes a variable of `destination`. */
  edit(name: string, value: string | undefined): void;
  /** The text of the ledger, if there is one. */
  ledger(): string | undefined;
}

/** Counts requests in a sliding window, as the makers' documentation describes their limits. */
export class Allowance {
  readonly #spent: { at: number; cost: number }[] = [];
  readonly #limit: number;
  readonly #windowMs: number;

  constructor(limit: number, windowMs = 60_000) {
    this.#limit = limit;
    this.#windowMs = windowMs;
  }

  take(now: number, cost = 1): boolean {
    while ((this.#spent[0]?.at ?? now) <= now - this.#windowMs) this.#spent.shift();
    const isLeft = this.#spent.reduce((sum, each) => sum + each.cost, cost) <= this.#limit;
    if (isLeft) this.#spent.push({ at: now, cost });
    return isLeft;
  }
}

export interface Served extends AsyncDisposable {
  readonly url: string;
  /** In PEM. */
  readonly ca: string;
  readonly requests: (Request & { readonly status: number; readonly at: number })[];
  /** If it returns a response, the stand-in does not see the request. */
  intercept?: ((request: Request) => Response | undefined) | undefined;
}

/** Throws if an exchange does not fit the maker's schema. */
export type Check = (request: Request, response: Response) => void;

/** Stored data names a destination's address and its CA, so a fixture's stand-in keeps both. */
export interface Place {
  readonly host?: string;
  readonly port?: number;
  readonly certificate?: TestCertificate;
}

/** Disposing throws the first error of `check`. */
export async function serve(
  standIn: Pick<StandIn, "respond">,
  check?: Check,
  { host = "127.0.0.1", port = 0, ...place }: Place = {},
): Promise<Served> {
  const certificate = place.certificate ?? (await loopbackCertificate());
  const faults: unknown[] = [];
  const server = createServer(certificate, (incoming, outgoing) => {
    void text(incoming).then((body) => {
      const { method = "", headers } = incoming;
      const request = { method, headers, body, url: new URL(incoming.url ?? "", served.url) };
      let response = served.intercept?.(request);
      try {
        if (response === undefined) {
          response = standIn.respond(request);
          check?.(request, response);
        }
      } catch (error) {
        faults.push(error);
        response = { status: 500 };
      }
      served.requests.push({ ...request, status: response.status, at: performance.now() });
      outgoing.writeHead(response.status, {
        "content-type": "application/json",
        ...response.headers,
      });
      outgoing.end(response.json === undefined ? undefined : JSON.stringify(response.json));
    });
  });
  await once(server.listen(port, host), "listening");
  const served: Served = {
    url: `https://${host}:${(server.address() as AddressInfo).port}`,
    ca: certificate.cert,
    requests: [],
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await server[Symbol.asyncDispose]();
      if (faults.length > 0) throw faults[0];
    },
  };
  return served;
}
