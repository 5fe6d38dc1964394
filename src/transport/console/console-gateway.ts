// The web console's transport, under /console on the HTTPS port:
//
//   POST /console/api/call/<Operation>   any unary operation, as JSON
//   POST /console/api/watch              Watch, as one JSON document per line
//   POST /console/api/session, sign-in, sign-out
//   GET  anything else                   static files
import { createHash } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { join } from "node:path";
import { bearerCredential } from "../../api/auth/authenticator.ts";
import { originOf, type TrustedProxies } from "../../api/auth/client-address.ts";
import type { ConsoleSessions } from "../../api/auth/console-sessions.ts";
import { malformedHead } from "../../api/auth/sigv4.ts";
import type {
  AuthenticatedRequest,
  CallTime,
  PendingRequest,
  Pipeline,
  UnaryName,
} from "../../api/pipeline.ts";
import type { Clock } from "../../base/clock.ts";
import { fromWire, toWire } from "../../base/message-shape.ts";
import { packageFolder } from "../../base/package-folder.ts";
import { decodeConsoleRequest } from "../../contract/codec.ts";
import { RefusedError, refuseCall } from "../../contract/errors/errors.ts";
import { publicOperationNamed, type CallName } from "../../contract/operations.ts";
import { messageShapes } from "../../generated/public-contract.ts";
import { bodyLimitBytes, withinDeadline } from "../https/aws-gateway.ts";
import { expectsContinue } from "../https/listen.ts";
import {
  BodyBudget,
  CallerGone,
  checkBodyLength,
  hangUp,
  readBody,
} from "../https/request-body.ts";
import { Cookie, errorBody, jsonOf, securityHeaders, sendJson } from "./responses.ts";
import { StaticFiles } from "./static-files.ts";

export interface ConsoleGatewayDeps {
  readonly pipeline: Pipeline;
  readonly sessions: Pick<ConsoleSessions, "start" | "renew">;
  readonly proxies: TrustedProxies;
  readonly clock: Clock;
  readonly region: string;
  readonly clusterId: string;
  readonly idleMs: number;
}

interface Exchange {
  readonly http: IncomingMessage;
  readonly response: ServerResponse;
  readonly request: PendingRequest;
  readonly address: string | undefined;
}

interface Route {
  readonly operation?: CallName;
  readonly serve: (exchange: Exchange) => Promise<void>;
}

const timeoutMs = 30_000;
/** A stream ends when the browser reads nothing for this long. */
const stalledMs = 60_000;
const maxBatchBytes = 4 * 1024 * 1024;

export class ConsoleGateway {
  readonly #deps: ConsoleGatewayDeps;
  readonly #cookie: Cookie;
  readonly #files = new StaticFiles(join(packageFolder(), "dist/console"));
  readonly #budget = new BodyBudget({ bytes: 16 * maxBatchBytes, networkBytes: 2 * maxBatchBytes });
  readonly #routes = new Map<string, Route>([
    ["watch", { operation: "Watch", serve: (exchange) => this.#watch(exchange) }],
    ["session", { serve: (exchange) => this.#session(exchange) }],
    ["sign-in", { serve: (exchange) => this.#signIn(exchange) }],
    ["sign-out", { serve: (exchange) => this.#signOut(exchange) }],
  ]);

  constructor(deps: ConsoleGatewayDeps) {
    this.#deps = deps;
    // Browsers ignore the port, so clusters on one host need different names.
    const cluster = createHash("sha256").update(deps.clusterId).digest("hex").slice(0, 8);
    this.#cookie = new Cookie(`holdfast-${deps.region}-${cluster}`, "Strict", deps.idleMs);
  }

  /** Rejects only with an `InvariantViolation`, which stops the process. */
  readonly handle = async (http: IncomingMessage, response: ServerResponse): Promise<void> => {
    const path = (http.url ?? "").replace(/^\/console\/?|\?.*/g, "");
    if (!path.startsWith("api/") && (http.method === "GET" || http.method === "HEAD")) {
      return this.#files.serve(path, http, response);
    }
    const { pipeline, proxies } = this.#deps;
    const { operation, serve } = this.#routeOf(http.method, path);
    const origin = originOf(proxies.clientOf(http), http.headers["user-agent"]);
    const deadline = operation === "Watch" ? undefined : Infinity;
    const request = pipeline.open({ operation, origin, accessKeyId: undefined, deadline });
    response.setHeader("x-holdfast-request-id", request.requestId);
    try {
      requireSameOrigin(http);
      await serve({ http, response, request, address: origin.sourceIp });
    } catch (error) {
      if (error instanceof CallerGone) return;
      const body = errorBody(request, error);
      if (response.headersSent) response.end(`${jsonOf({ error: body })}\n`);
      else sendJson(response, body.status, body);
    }
  };

  #routeOf(method: string | undefined, path: string): Route {
    const [, route = "", name = ""] = /^api\/(call\/(.*)|.*)$/.exec(path) ?? [];
    const operation = name === "Status" ? name : publicOperationNamed(name);
    const found: Route | undefined =
      operation === undefined
        ? this.#routes.get(route)
        : { operation, serve: (exchange) => this.#call(exchange, operation) };
    if (method === "POST" && found !== undefined) return found;
    return {
      // Only an authenticated caller learns which operations exist.
      serve: async (exchange) => {
        await this.#authenticate(exchange);
        throw refuseCall("unknown_operation", {});
      },
    };
  }

  async #call(exchange: Exchange, operation: UnaryName): Promise<void> {
    const { response } = exchange;
    const time = this.#timeOf(response);
    const request = await this.#authenticate(exchange);
    const work = request.call(operation, await this.#readRequest(exchange, operation), time);
    const leftMs = time.deadlineMs - this.#deps.clock.monotonicMs();
    const onLateError = (error: unknown): unknown => request.fail(error);
    const result = await (operation === "Status"
      ? work
      : withinDeadline(work, { operation, leftMs, onLateError }));
    const { denials } = request;
    if (denials !== undefined) response.setHeader("x-holdfast-decision-id", denials.join(", "));
    sendJson(response, 200, normalized(`${operation}Response`, result));
  }

  async #watch(exchange: Exchange): Promise<void> {
    const { response } = exchange;
    const time = this.#timeOf(response);
    const request = await this.#authenticate(exchange);
    const draft = await this.#readRequest(exchange, "Watch");
    for await (const message of request.stream("Watch", draft, time)) {
      if (!response.headersSent) {
        const streaming = { "content-type": "application/x-ndjson", "x-accel-buffering": "no" };
        response.writeHead(200, { ...securityHeaders, ...streaming });
      }
      const line = `${jsonOf(normalized("WatchResponse", message))}\n`;
      if (!response.write(line)) await drained(response);
    }
    response.end();
  }

  /** What the page needs before it can render. Being signed out is not an error. */
  async #session(exchange: Exchange): Promise<void> {
    const { http, response, request } = exchange;
    const { region } = this.#deps;
    let state = "signed_out";
    try {
      request.requireUnsealed();
      if (this.#cookie.read(http) !== undefined) {
        await this.#authenticate(exchange);
        state = "signed_in";
      }
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      if (error.refusal.code === "node_locked") state = "sealed";
      else this.#cookie.clear(response);
    }
    sendJson(response, 200, { region, state });
  }

  async #signIn({ http, response, request }: Exchange): Promise<void> {
    const credential = bearerCredential(http.headersDistinct["authorization"] ?? [], undefined);
    const { principal } = await request.authenticate(credential);
    this.#cookie.set(response, this.#deps.sessions.start(principal));
    sendJson(response, 200, {});
  }

  #signOut({ response }: Exchange): Promise<void> {
    this.#cookie.clear(response);
    sendJson(response, 200, {});
    return Promise.resolve();
  }

  /** Restarts the idle limit, unless the page marked the request as one that it made itself. */
  async #authenticate({ http, response, request }: Exchange): Promise<AuthenticatedRequest> {
    const cookie = this.#cookie.read(http);
    const authenticated = await request.authenticate({
      isPresent: cookie !== undefined,
      token: undefined,
      certificate: undefined,
      cookie,
    });
    if (cookie !== undefined && http.headers[consoleHeader] !== "background") {
      const renewed = this.#deps.sessions.renew(cookie);
      if (renewed !== undefined) this.#cookie.set(response, renewed);
    }
    return authenticated;
  }

  async #readRequest({ http, response, address }: Exchange, operation: CallName): Promise<object> {
    const limitBytes = operation === "ChangeSecrets" ? maxBatchBytes : bodyLimitBytes;
    checkBodyLength(http, limitBytes);
    if (expectsContinue(http)) response.writeContinue();
    const limits = { limitBytes, budget: this.#budget, leftMs: timeoutMs, address };
    using body = await readBody(http, limits);
    return normalized(`${operation}Request`, decodeConsoleRequest(operation, body.bytes));
  }

  #timeOf(response: ServerResponse): CallTime {
    return { deadlineMs: this.#deps.clock.monotonicMs() + timeoutMs, signal: hangUp(response) };
  }
}

const consoleHeader = "x-holdfast-console";

/**
 * CSRF protection. Another origin can set a custom header only after a CORS preflight, which is
 * never granted. SameSite alone would admit sibling domains, and other ports of the same host.
 */
function requireSameOrigin({ headers }: IncomingMessage): void {
  const { "sec-fetch-site": site, origin, host = "" } = headers;
  const isSameOrigin =
    site === undefined
      ? origin === undefined || origin === `https://${host}`
      : site === "same-origin";
  if (isSameOrigin && headers[consoleHeader] !== undefined) return;
  throw malformedHead(
    "The console accepts requests only from its own pages, with the X-Holdfast-Console header.",
  );
}

/** The message as it would arrive over gRPC: only the contract's fields, and lists that exist. */
function normalized(name: string, message: object): object {
  return fromWire(messageShapes, name, toWire(messageShapes, name, message));
}

/** Resolves when the browser has read what was written, or has gone. */
function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const stalled = setTimeout(() => response.destroy(), stalledMs);
    const settle = (): void => {
      clearTimeout(stalled);
      response.off("drain", settle).off("close", settle);
      resolve();
    };
    response.on("drain", settle).on("close", settle);
    if (response.destroyed) settle();
  });
}
