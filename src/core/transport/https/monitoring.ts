// The routes for monitoring. `/healthz` (the process is alive) and `/readyz` (it can serve) need no
// credential. `/metrics` needs any principal's token unless the scraper is on this machine.
import type { ServerResponse } from "node:http";
import type { LogIndex, NodeId, Term } from "../../../base/ids.ts";
import type { RouteHandler } from "./listen.ts";
import type { Entropy } from "../../../base/entropy.ts";
import type { NodeMetrics } from "../../observability/node-metrics.ts";
import { errorResponse, sendResponse } from "./aws-json.ts";
import { type TrustedProxies } from "../../api/auth/client-address.ts";
import { bearerCredential } from "../../api/auth/authenticator.ts";
import type { Pipeline } from "../../api/pipeline.ts";

export interface NodeHealth {
  readonly nodeId: NodeId;
  readonly region: string;
  /** Such as `leader` or `follower`. */
  readonly role: string;
  readonly term: Term;
  readonly leader: NodeId | undefined;
  /** Whether the node is sealed: without its root key it votes and replicates, but cannot serve. */
  readonly locked: boolean;
  readonly applied: LogIndex;
  /** `low`: the disk is nearly full, and as the leader the node accepts no new data. */
  readonly space: "enough" | "low";
  /** The node's member role, such as `voter`; undefined while it does not know one. */
  readonly standing: string | undefined;
  /** Present while the node cannot write its audit log, and so returns no values. */
  readonly auditFailing?: true | undefined;
  /** How many rotations are due, failed or overdue. Only the leader reports this. */
  readonly rotations?:
    | Readonly<Record<"due" | "failed" | "overdue" | "oldestMs", number>>
    | undefined;
}

/** `voter`: the node can serve a read, and also counts toward the quorum. */
export type Readiness = "unready" | "serving" | "voter";

/** `/healthz` is 200 while the process responds, and `/readyz` while the node can serve a read. */
export function healthRoutes(
  health: () => NodeHealth,
  readiness: () => Promise<Readiness>,
  isActive: () => boolean,
): ReadonlyMap<string, RouteHandler> {
  const route =
    (isReady: () => Promise<boolean>): RouteHandler =>
    async (_request, response) => {
      sendHealth(response, (await isReady()) ? 200 : 503, health());
    };
  const routes = Object.entries({
    "/healthz": route(() => Promise.resolve(true)),
    "/readyz": route(async () => (await readiness()) !== "unready"),
    "/readyz/voter": route(async () => (await readiness()) === "voter"),
    "/readyz/active": route(() => Promise.resolve(isActive())),
  });
  return new Map(
    routes.flatMap(([path, handler]) =>
      ["GET", "HEAD"].map((method) => [`${method} ${path}`, handler] as const),
    ),
  );
}

function sendHealth(response: ServerResponse, http: number, health: NodeHealth): void {
  const body = JSON.stringify({
    ...health,
    leader: health.leader ?? null,
    standing: health.standing ?? null,
  });
  response.writeHead(http, {
    "content-type": "application/json",
    "content-length": Buffer.byteLength(body),
    "cache-control": "no-store",
  });
  response.end(body);
}

export interface MetricsRouteDeps {
  readonly metrics: Pick<NodeMetrics, "page">;
  readonly pipeline: Pipeline;
  readonly proxies: TrustedProxies;
  readonly entropy: Pick<Entropy, "uuid">;
}

const loopback = /^(?:127\.|::1$|::ffff:127\.)/;

/** Works without a leader and on a sealed node, when it is needed most. */
export function metricsRoute(deps: MetricsRouteDeps): RouteHandler {
  const { metrics, pipeline, proxies, entropy } = deps;
  return async (request, response) => {
    const address = proxies.clientOf(request);
    // A local proxy does not make its clients local, and a remote proxy's loopback is not ours.
    const hops = [request.socket.remoteAddress, address];
    const isLocal = hops.every((hop) => loopback.test(hop ?? ""));
    const credential = bearerCredential([request.headers.authorization ?? []].flat(), undefined);
    const error = isLocal ? undefined : await pipeline.checkScraper(credential, address);
    if (error !== undefined) {
      sendResponse(request, response, errorResponse(error.refusal), { requestId: entropy.uuid() });
      return;
    }
    const { text, contentType } = await metrics.page();
    response.writeHead(200, {
      "content-type": contentType,
      "content-length": Buffer.byteLength(text),
      "cache-control": "no-store",
    });
    response.end(text);
  };
}
