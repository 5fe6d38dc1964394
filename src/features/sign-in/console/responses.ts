// The console's responses: security headers, JSON, errors and cookies.
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";
import { status } from "@grpc/grpc-js";
import type { Denial } from "../../../contract/errors/access.ts";
import { decisionIn } from "../../../core/api/auth/authenticator.ts";
import type { ApiRequest } from "../../../core/api/api-request.ts";
import { wireStatus } from "../../../core/api/wire-status.ts";
import { internalErrorMessage } from "../../../core/transport/https/aws-json.ts";

/** Cloudscape embeds its fonts and a few images as `data:` URLs. */
const contentSecurityPolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "font-src 'self' data:",
  "img-src 'self' data:",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

/** No HSTS: it would bind every other service on the same host name, `localhost` included. */
export const securityHeaders: OutgoingHttpHeaders = {
  "cache-control": "no-store",
  "content-security-policy": contentSecurityPolicy,
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "permissions-policy": "camera=(), microphone=(), geolocation=()",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
};

export function sendJson(response: ServerResponse, http: number, content: object): void {
  const body = jsonOf(content);
  // The body of a rejected request is not worth reading.
  const isLarge = Number(response.req.headers["content-length"] ?? 0) > 1024 * 1024;
  if (!response.req.complete && isLarge) response.setHeader("connection", "close");
  response.writeHead(http, {
    ...securityHeaders,
    "content-type": "application/json",
    "content-length": Buffer.byteLength(body),
  });
  response.end(body);
}

/** Bytes become base64. */
export function jsonOf(content: object): string {
  return JSON.stringify(content, (_name, value: unknown) =>
    value instanceof Uint8Array
      ? Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64")
      : value,
  );
}

export interface ErrorBody {
  readonly code: string;
  readonly message: string;
  readonly requestId: string;
  readonly decisionId: string | undefined;
  readonly denial: Denial | undefined;
  readonly keyId: string | undefined;
  /** This is the environment that the error `environment_protected` names. */
  readonly environment: string | undefined;
  readonly status: number;
}

/** The mapping of google.rpc.Code. Any other code is a 500. */
const httpStatus: ReadonlyMap<status, number> = new Map([
  [status.INVALID_ARGUMENT, 400],
  [status.FAILED_PRECONDITION, 400],
  [status.OUT_OF_RANGE, 400],
  [status.UNAUTHENTICATED, 401],
  [status.PERMISSION_DENIED, 403],
  [status.NOT_FOUND, 404],
  [status.ALREADY_EXISTS, 409],
  [status.ABORTED, 409],
  [status.RESOURCE_EXHAUSTED, 429],
  [status.UNIMPLEMENTED, 501],
  [status.UNAVAILABLE, 503],
  [status.DEADLINE_EXCEEDED, 504],
]);

/** Rethrows an `InvariantViolation`. */
export function errorBody(request: ApiRequest, error: unknown): ErrorBody {
  const refused = request.fail(error);
  const code = refused?.refusal.code;
  return {
    code: code ?? "internal_error",
    message: refused?.message ?? internalErrorMessage,
    requestId: request.requestId,
    decisionId: decisionIn(refused) ?? request.denials?.at(-1),
    denial: refused?.refusal.code === "access_denied" ? refused.refusal.facts : undefined,
    keyId:
      refused?.refusal.code === "decryption_failed" || refused?.refusal.code === "encryption_failed"
        ? refused.refusal.facts.keyId
        : undefined,
    environment:
      refused?.refusal.code === "environment_protected"
        ? refused.refusal.facts.environment
        : undefined,
    status: (code && httpStatus.get(wireStatus[code].grpc)) ?? 500,
  };
}

/** A cookie that scripts cannot read, and that no other host and no plain HTTP page can set. */
export class Cookie {
  readonly #name: string;
  readonly #attributes: string;
  readonly #seconds: number;

  constructor(name: string, sameSite: "Strict" | "Lax", lifetimeMs: number) {
    this.#name = `__Host-Http-${name}`;
    this.#attributes = `Path=/; Secure; HttpOnly; SameSite=${sameSite}`;
    this.#seconds = Math.ceil(lifetimeMs / 1000);
  }

  read({ headers }: IncomingMessage): string | undefined {
    const prefix = `${this.#name}=`;
    const pairs = headers.cookie?.split(/; */);
    return pairs?.find((pair) => pair.startsWith(prefix))?.slice(prefix.length);
  }

  set(response: ServerResponse, value: string): void {
    const lifetime = `Max-Age=${value === "" ? 0 : this.#seconds}`;
    const others = [response.getHeader("set-cookie") ?? []].flat().map(String);
    response.setHeader("set-cookie", [
      ...others.filter((cookie) => !cookie.startsWith(`${this.#name}=`)),
      `${this.#name}=${value}; ${lifetime}; ${this.#attributes}`,
    ]);
  }

  clear(response: ServerResponse): void {
    this.set(response, "");
  }
}
