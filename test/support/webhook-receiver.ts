// An HTTP server on loopback that records webhook requests.
//
//   await using receiver = await WebhookReceiver.start();
//   const { signingKey } = await client.createWebhook({ name: "test", url: receiver.url });
//   const delivery = await receiver.next("rotation.succeeded");
//   assert.ok(isSigned(delivery, signingKey));
//
// The node needs `rotation: { plainOnLoopback: true }`, which a local cluster has.
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { until } from "./waiting.ts";

export interface Delivery {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  /** The parsed body. A Slack message has none of these fields. */
  readonly event: {
    readonly id: string;
    readonly resources: readonly string[];
    readonly detail?: Readonly<Record<string, unknown>>;
  };
}

/** An HTTP status, one with headers, or no response at all. */
type Behaviour = number | readonly [number, Record<string, string>] | "hang";

export class WebhookReceiver implements AsyncDisposable {
  /** Every request, whatever the response was. */
  readonly attempts: Delivery[] = [];
  /** The requests that got a 2xx response. */
  readonly deliveries: Delivery[] = [];
  respond: (delivery: Delivery) => Behaviour = () => 204;
  readonly #server: Server;
  readonly #scheme: string;
  readonly #taken = new Set<Delivery>();

  private constructor(tls: { cert: string; key: string } | undefined) {
    this.#server = tls === undefined ? createServer() : createTlsServer(tls);
    this.#scheme = tls === undefined ? "http" : "https";
    this.#server.on("request", (request: IncomingMessage, response: ServerResponse) => {
      this.#receive(request, response).catch(() => response.destroy());
    });
  }

  static async start(tls?: { cert: string; key: string }): Promise<WebhookReceiver> {
    const receiver = new WebhookReceiver(tls);
    await once(receiver.#server.listen(0, "127.0.0.1"), "listening");
    return receiver;
  }

  get url(): string {
    return `${this.#scheme}://127.0.0.1:${(this.#server.address() as AddressInfo).port}/hook`;
  }

  /** Waits for the oldest delivery of a type, or of any, that no earlier call returned. */
  async next(type?: string): Promise<Delivery> {
    const isWanted = (each: Delivery): boolean =>
      !this.#taken.has(each) && (type === undefined || each.event.detail?.["type"] === type);
    await until(`${type ?? "an event"} arrives`, () => this.deliveries.some(isWanted));
    const [delivery] = this.deliveries.filter(isWanted) as [Delivery];
    this.#taken.add(delivery);
    return delivery;
  }

  /** Each delivery as its type and its secret's name. */
  seen(): string[] {
    return this.deliveries.map(({ event: { detail = {} } }) =>
      [detail["type"], detail["name"]].filter((part) => typeof part === "string").join(" "),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#server.close(), "close");
    this.#server.closeAllConnections();
    await closed;
  }

  async #receive(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await text(request);
    const headers = request.headers as Delivery["headers"];
    const event = JSON.parse(body) as Delivery["event"];
    const delivery = { path: request.url ?? "", headers, body, event };
    this.attempts.push(delivery);
    const behaviour = this.respond(delivery);
    if (behaviour === "hang") return;
    const [status, replyHeaders] = typeof behaviour === "number" ? [behaviour, {}] : behaviour;
    if (status < 300) this.deliveries.push(delivery);
    response.writeHead(status, replyHeaders).end();
  }
}

/** Verifies the Standard Webhooks signature, with none of the product's code. */
export function isSigned({ headers, body }: Delivery, signingKey = ""): boolean {
  const key = Buffer.from(signingKey.replace(/^whsec_/, ""), "base64");
  const signed = [headers["webhook-id"], headers["webhook-timestamp"], body].join(".");
  const expected = createHmac("sha256", key).update(signed).digest("base64");
  return headers["webhook-signature"] === `v1,${expected}`;
}
