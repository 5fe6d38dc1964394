// The HTTP API of the AWS Secrets Manager Agent. Statuses, bodies and the order of the checks are
// AWS's, because its clients depend on them. The Host check, /ready and the headers are ours.
import type { IncomingMessage } from "node:http";
import type { Logger } from "pino";
import { isSameSecret } from "../base/same-secret.ts";
import type { CachedSecret } from "../client/cached-secret.ts";
import { HoldfastError } from "../client/call-errors.ts";
import { roleArnPattern, type ServiceConfig } from "./config.ts";
import { RoleDenied, TooManyRoles } from "./identities.ts";
import type { SecretRequest, ServedSecrets } from "./served-secrets.ts";

export interface ApiDeps {
  readonly config: ServiceConfig;
  /** The token that clients present, which protects against server-side request forgery. */
  readonly ssrfToken: () => string;
  readonly served: ServedSecrets;
  /** Why the agent cannot serve; undefined if it can. */
  readonly unreadiness: () => Promise<string | undefined>;
  readonly log: Logger;
}

export interface Reply {
  readonly status: number;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Connection {
  /** The number of open connections when this one was accepted, including itself. */
  readonly count: number;
  readonly kind: "tcp" | "unix";
}

interface Query extends SecretRequest {
  readonly refreshNow: boolean;
}

const healthPaths = ["/ping", "/ready"];
/** Health checks may exceed `max_conn` by this many connections. */
const healthConnections = 2;
const queryPath = "/secretsmanager/get";

/** Never rejects. */
export async function respond(
  request: IncomingMessage,
  connection: Connection,
  deps: ApiDeps,
): Promise<Reply> {
  // Not `new URL`, which would resolve the dots in a name such as a/../b.
  const [, path = "", search = ""] = /^([^?]*)\??(.*)$/s.exec(request.url ?? "") ?? [];
  const rejection = check(request, { path, ...connection }, deps);
  if (rejection !== undefined) {
    deps.log.warn({ status: rejection.status, reason: rejection.body }, "Rejected a request");
    return rejection;
  }
  try {
    return await route(path, new URLSearchParams(search), deps);
  } catch (error) {
    return failureReply(error, deps.log);
  }
}

function check(
  request: IncomingMessage,
  { path, count, kind }: Connection & { readonly path: string },
  deps: ApiDeps,
): Reply | undefined {
  const isHealth = healthPaths.includes(path);
  if (count > deps.config.max_conn + (isHealth ? healthConnections : 0)) {
    return { status: 429, body: "Connection limit exceeded", headers: { Connection: "close" } };
  }
  const rejection = isHealth ? undefined : checkCaller(request, kind, deps);
  return rejection ?? (request.method === "GET" ? undefined : { status: 405, body: "Not allowed" });
}

function checkCaller(
  { headers }: IncomingMessage,
  kind: Connection["kind"],
  { config: { security }, ssrfToken }: ApiDeps,
): Reply | undefined {
  if (headers["x-forwarded-for"] !== undefined) return { status: 400, body: "Forwarded" };
  const hasToken = security.ssrf_headers.some((name) => {
    const value = headers[name.toLowerCase()];
    return (
      typeof value === "string" &&
      isSameSecret(Buffer.from(value, "latin1"), Buffer.from(ssrfToken()))
    );
  });
  if (!hasToken) return { status: 403, body: "Bad Token" };
  // Against DNS rebinding. A browser always sends Host, and cannot reach a Unix socket.
  if (kind === "unix" || headers.host === undefined) return undefined;
  const host = headers.host.replace(/:\d*$/, "").toLowerCase();
  const isAllowed = security.allowed_hosts.some((allowed) => allowed.toLowerCase() === host);
  return isAllowed ? undefined : { status: 400, body: "Bad Host" };
}

async function route(path: string, parameters: URLSearchParams, deps: ApiDeps): Promise<Reply> {
  if (path === "/ping") return { status: 200, body: "healthy" };
  if (path === "/ready") {
    const reason = await deps.unreadiness();
    return { status: reason === undefined ? 200 : 503, body: reason ?? "ready" };
  }
  const prefix = deps.config.path_prefix;
  if (path !== queryPath && !path.startsWith(prefix)) return { status: 404, body: "Not found" };
  const query = parseQuery(parameters, path === queryPath ? undefined : path.slice(prefix.length));
  return typeof query === "string" ? { status: 400, body: query } : serve(query, deps);
}

async function serve(query: Query, deps: ApiDeps): Promise<Reply> {
  const { roleArn, refreshNow } = query;
  const isFresh = refreshNow || deps.config.cache.ttl_seconds === 0;
  using secret = await deps.served.read(query, isFresh ? "refresh" : "get");
  deps.log.debug({ secret: secret.name, roleArn, stale: secret.isStale }, "Served a secret");
  return secretReply(secret);
}

/** The query, or the body of the error. `idInPath` is not percent-decoded. */
function parseQuery(parameters: URLSearchParams, idInPath: string | undefined): Query | string {
  if (idInPath === "") return "missing secret ID";
  const problem = parameterProblem(parameters, idInPath === undefined ? ["secretId"] : []);
  if (problem !== undefined) return problem;
  const given: Partial<Record<string, string>> = Object.fromEntries(parameters);
  const { secretId = idInPath ?? "", versionId, versionStage, roleArn, refreshNow } = given;
  if (secretId === "") return "missing parameter secretId";
  if (roleArn !== undefined && !roleArnPattern.test(roleArn)) {
    return "invalid roleArn format, expected arn:<partition>:iam::<account>:role/<name>";
  }
  return {
    secretId,
    versionId,
    versionStage,
    roleArn,
    refreshNow: /^[t1]/i.test(String(refreshNow)),
  };
}

function parameterProblem(
  parameters: URLSearchParams,
  more: readonly string[],
): string | undefined {
  const known = ["versionId", "versionStage", "refreshNow", "roleArn", ...more];
  for (const [name, value] of parameters) {
    if (!known.includes(name)) return `unknown parameter: ${name}`;
    if (name === "refreshNow" && !/^(?:true|false|1|0)$/i.test(value)) {
      return "invalid refreshNow value";
    }
  }
  return undefined;
}

function secretReply(secret: CachedSecret): Reply {
  const body = JSON.stringify({
    ARN: secret.arn,
    Name: secret.name,
    VersionId: secret.versionId,
    SecretString: secret.secretString,
    SecretBinary: secret.secretBinary && Buffer.from(secret.secretBinary).toString("base64"),
    VersionStages: secret.versionStages,
    CreatedDate: String((secret.createdDate ?? 0) / 1_000),
  });
  const age = String(Math.floor(secret.ageMs / 1_000));
  return { status: 200, body, headers: { Age: age, "X-Holdfast-Stale": String(secret.isStale) } };
}

const serverErrors: Partial<Record<string, number>> = {
  InternalServiceError: 500,
  ServiceUnavailableException: 503,
};

function failureReply(error: unknown, log: Logger): Reply {
  const reply = (status: number, type: string, message?: string): Reply => ({
    status,
    body: JSON.stringify({ __type: type, message }),
  });
  if (error instanceof TooManyRoles) return reply(400, "MaxRolesExceeded", error.message);
  if (!(error instanceof HoldfastError)) {
    log.error({ err: error }, "Internal error");
    return reply(500, "InternalFailure");
  }
  const { code, message, requestId } =
    error instanceof RoleDenied ? (error.cause as HoldfastError) : error;
  log.warn({ code, reason: message, requestId }, "Failed to read a secret");
  if (error instanceof RoleDenied) return reply(403, error.awsType, error.message);
  if (code === "unreachable") return reply(502, "ConnectionError", "Read Error");
  if (code === "timed_out" || code === "outcome_unknown") {
    return reply(504, "TimeoutError", "Timeout");
  }
  return reply(serverErrors[error.awsType] ?? 400, error.awsType, message);
}
