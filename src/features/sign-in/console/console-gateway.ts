// The web console's transport, under /console on the HTTPS port:
//
//   POST /console/api/call/<Operation>   any unary operation, as JSON
//   POST /console/api/watch              Watch, as one JSON document per line
//        /console/api/…                  signing in and out: sign-in-routes.ts
//   GET  anything else                   static files
import type { IncomingMessage, ServerResponse } from "node:http";
import { hasBatch } from "../../../contract/batch-limits.ts";
import { originOf } from "../../../core/api/auth/client-address.ts";
import { malformedHead } from "../../../core/api/auth/sigv4.ts";
import type { UnaryName } from "../../../core/api/api-request.ts";
import type { Pipeline } from "../../../core/api/pipeline.ts";
import { fromWire, toWire } from "../../../base/message-shape.ts";
import { decodeConsoleRequest } from "../../../contract/codec.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { operations, publicOperationNamed, type CallName } from "../../../contract/operations.ts";
import { messageShapes } from "../../../generated/public-contract.ts";
import { bodyLimitBytes, withinDeadline } from "../../../core/transport/https/aws-gateway.ts";
import { expectsContinue } from "../../../core/transport/https/listen.ts";
import {
  BodyBudget,
  CallerGone,
  checkBodyLength,
  hangUp,
  readBody,
} from "../../../core/transport/https/request-body.ts";
import { errorBody, jsonOf, securityHeaders, sendJson } from "./responses.ts";
import { consoleHeader, SignInRoutes, type Exchange, type SignInDeps } from "./sign-in-routes.ts";
import { StaticFiles } from "./static-files.ts";

export interface ConsoleGatewayDeps extends SignInDeps {
  readonly pipeline: Pipeline;
}

/** `operation` names the request in metrics and in the audit log. */
type Route = readonly [operation: string | undefined, serve: (exchange: Exchange) => Promise<void>];

export const signOnCallbackPath = "/console/api/sso/callback";

const timeoutMs = 30_000;
/** A stream ends when the browser reads nothing for this long. */
const stalledMs = 60_000;
const maxBatchBytes = 4 * 1024 * 1024;

export class ConsoleGateway {
  readonly #deps: ConsoleGatewayDeps;
  readonly #signIn: SignInRoutes;
  readonly #files = new StaticFiles();
  readonly #budget = new BodyBudget({ bytes: 16 * maxBatchBytes, networkBytes: 2 * maxBatchBytes });
  /** By the path after /console/api/. All are POST. */
  readonly #routes = new Map<string, Route>([
    ["watch", ["Watch", (exchange) => this.#watch(exchange)]],
    ["session", [undefined, (exchange) => this.#signIn.describe(exchange)]],
    ["sign-in", ["ConsoleLogin", (exchange) => this.#signIn.signIn(exchange)]],
    ["sign-out", ["EndConsoleSession", (exchange) => this.#signIn.signOut(exchange)]],
    ["sso/start", ["ConsoleLogin", (exchange) => this.#signIn.startSignOn(exchange)]],
    ["sso/token", ["RedeemConsoleLink", (exchange) => this.#signIn.redeemCode(exchange)]],
  ]);

  constructor(deps: ConsoleGatewayDeps) {
    this.#deps = deps;
    this.#signIn = new SignInRoutes(deps);
  }

  /** Rejects only with an `InvariantViolation`, which stops the process. */
  readonly handle = (http: IncomingMessage, response: ServerResponse): Promise<void> => {
    const path = (http.url ?? "").replace(/\?.*/, "");
    if (http.method === "GET" && path === signOnCallbackPath) {
      return this.#serve(http, response, [
        "ConsoleLogin",
        (exchange) => this.#signIn.finishSignOn(exchange),
      ]);
    }
    if (!path.startsWith("/console/api/") && (http.method === "GET" || http.method === "HEAD")) {
      this.#files.serve(path.slice("/console/".length), http, response);
      return Promise.resolve();
    }
    const [operation, serve] = this.#routeOf(http.method === "POST" ? path : "");
    const guarded = (exchange: Exchange): Promise<void> => {
      requireSameOrigin(http);
      return serve(exchange);
    };
    return this.#serve(http, response, [operation, guarded]);
  };

  #routeOf(path: string): Route {
    const [, route = "", name = ""] = /^\/console\/api\/(call\/(.*)|.*)$/.exec(path) ?? [];
    const operation = name === "Status" ? name : publicOperationNamed(name);
    // An application's plaintext has no place in a browser, so the console is not offered those
    // calls.
    const isOffered = operation !== undefined && operations[operation].rate !== "encryption";
    if (isOffered) return [operation, (exchange) => this.#call(exchange, operation)];
    // Only an authenticated caller learns which operations exist.
    const unknown = async (exchange: Exchange): Promise<never> => {
      await this.#signIn.authenticate(exchange);
      throw refuseCall("unknown_operation", {});
    };
    return this.#routes.get(route) ?? [undefined, unknown];
  }

  async #serve(
    http: IncomingMessage,
    response: ServerResponse,
    [operation, serve]: Route,
  ): Promise<void> {
    const { pipeline, proxies, clock } = this.#deps;
    const origin = originOf(
      proxies.clientOf(http),
      http.headers["user-agent"],
      http.headers["traceparent"],
    );
    const deadline = operation === "Watch" ? undefined : Infinity;
    const request = pipeline.open({ operation, origin, accessKeyId: undefined, deadline });
    const time = { deadlineMs: clock.monotonicMs() + timeoutMs, signal: hangUp(response) };
    const read: Exchange["readBody"] = (limitBytes) => {
      // The caller may have disconnected during authentication.
      if (time.signal.aborted) throw new CallerGone();
      checkBodyLength(http, limitBytes);
      if (expectsContinue(http)) response.writeContinue();
      const address = origin.sourceIp;
      return readBody(http, { limitBytes, budget: this.#budget, leftMs: timeoutMs, address });
    };
    response.setHeader("x-holdfast-request-id", request.requestId);
    try {
      await serve({ http, response, request, time, readBody: read });
    } catch (error) {
      if (error instanceof CallerGone) return;
      const body = errorBody(request, error);
      if (response.headersSent) response.end(`${jsonOf({ error: body })}\n`);
      else sendJson(response, body.status, body);
    }
  }

  async #call(exchange: Exchange, operation: UnaryName): Promise<void> {
    const { response, time } = exchange;
    const request = await this.#signIn.authenticate(exchange);
    const work = request.call(operation, await readRequest(exchange, operation), time);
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
    const { response, time } = exchange;
    const request = await this.#signIn.authenticate(exchange);
    const draft = await readRequest(exchange, "Watch");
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
}

async function readRequest(exchange: Exchange, operation: CallName): Promise<object> {
  using body = await exchange.readBody(hasBatch(operation) ? maxBatchBytes : bodyLimitBytes);
  return normalized(`${operation}Request`, decodeConsoleRequest(operation, body.bytes));
}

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

/** Resolves when the browser has read what was written, or has disconnected. */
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
