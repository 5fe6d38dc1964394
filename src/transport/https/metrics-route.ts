// `GET /metrics`, for Prometheus. Who asks from the machine itself is answered; everybody else
// shows the token of any principal. It works without a leader and without keys, when it is needed.
import type { IncomingMessage, ServerResponse } from "node:http";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import type { Entropy } from "../../base/entropy.ts";
import type { NodeMetrics } from "../../observability/node-metrics.ts";
import type { CredentialStore } from "../../api/auth/credential-store.ts";
import type { FailedSignIns } from "../../api/auth/failed-sign-ins.ts";
import { refusalAnswer, sendAnswer } from "./aws-answer.ts";
import type { RouteHandler } from "./listen.ts";
import { noProxies, type TrustedProxies } from "../../api/auth/trusted-proxies.ts";

export interface MetricsRouteParts {
  readonly metrics: Pick<NodeMetrics, "page">;
  readonly credentials: Pick<CredentialStore, "bearerToken">;
  readonly failedSignIns: Pick<FailedSignIns, "hold">;
  readonly entropy: Pick<Entropy, "uuid">;
  readonly proxies?: TrustedProxies;
}

const loopback = /^(?:127\.|::1$|::ffff:127\.)/;
const bearer = /^(?:[Bb]earer|BEARER) (hft_[A-Za-z0-9_-]{1,250})$/;

export function metricsRoute(parts: MetricsRouteParts): RouteHandler {
  return async (request, response) => {
    const refused = await refusalOf(request, parts);
    if (refused === undefined) {
      await sendPage(response, parts.metrics);
      return;
    }
    const answer = refusalAnswer(refused.refusal);
    sendAnswer(request, response, { answer, requestId: parts.entropy.uuid() });
  };
}

async function refusalOf(
  request: IncomingMessage,
  { credentials, failedSignIns, proxies = noProxies }: MetricsRouteParts,
): Promise<RefusedError | undefined> {
  const { socket, headers } = request;
  const address = proxies.clientOf(request);
  // A proxy on this machine does not make its clients local, nor is a remote proxy's loopback ours.
  if ([socket.remoteAddress, address].every((hop) => loopback.test(hop ?? ""))) return undefined;
  const token = bearer.exec(headers.authorization ?? "")?.[1];
  if (token !== undefined && credentials.bearerToken(token) !== undefined) return undefined;
  const code =
    headers.authorization === undefined ? "missing_authentication" : "unrecognized_client";
  return failedSignIns.hold({ address, accessKeyId: undefined, refused: refuseCall(code, {}) });
}

async function sendPage(
  response: ServerResponse,
  metrics: Pick<NodeMetrics, "page">,
): Promise<void> {
  const { text, contentType } = await metrics.page();
  response.writeHead(200, {
    "content-type": contentType,
    "content-length": Buffer.byteLength(text),
    "cache-control": "no-store",
  });
  response.end(text);
}
