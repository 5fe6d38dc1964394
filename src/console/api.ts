// The console's client. Requests and responses have the types of the Node.js client: dates are
// epoch milliseconds, and bytes are a Uint8Array. The session cookie is invisible to scripts.
import type { Denial } from "../contract/errors/access.ts";
import type { GuardedMethod, ReplyFrom, RequestTo, UnaryName } from "../contract/api-client.ts";
import {
  messageShapes,
  type WatchRequest,
  type WatchResponse,
} from "../generated/public-contract.ts";

/** Every unary operation of the contract. */
export type Operation = UnaryName;
export type RequestOf<Op extends Operation> = RequestTo<Op>;
export type ResponseOf<Op extends Operation> = ReplyFrom<Op>;
/** These operations cannot stop an environment. The others go through ui/guarded-write.ts. */
export type UnguardedOperation = Exclude<Operation, Capitalize<GuardedMethod>>;

export interface CallOptions {
  readonly signal?: AbortSignal | undefined;
  /** For polling and refetching: the request does not count as activity for the idle limit. */
  readonly background?: boolean | undefined;
}

interface ErrorFields {
  readonly code: string;
  readonly message: string;
  readonly status: number;
  readonly requestId?: string | undefined;
  readonly decisionId?: string | undefined;
  readonly denial?: Denial | undefined;
  readonly environment?: string | undefined;
  readonly keyId?: string | undefined;
}

export class ApiError extends Error {
  override readonly name = "ApiError";
  /** An error code of the API, such as `access_denied`, or `unreachable`. */
  readonly code: string;
  /** The HTTP status; 0 if there was no response. */
  readonly status: number;
  readonly requestId: string | undefined;
  /** Of a denial: the ID that ExplainDecision takes. */
  readonly decisionId: string | undefined;
  readonly denial: Denial | undefined;
  /** For `environment_protected`: the stopped environment, if it is one that the user may see. */
  readonly environment: string | undefined;
  /** The key that cannot encrypt or decrypt. */
  readonly keyId: string | undefined;

  constructor(fields: ErrorFields) {
    const { code, message, status, requestId, decisionId, denial, environment } = fields;
    super(message);
    this.code = code;
    this.status = status;
    this.requestId = requestId;
    this.decisionId = decisionId;
    this.denial = denial;
    this.environment = environment;
    this.keyId = fields.keyId;
  }
}

/**
 * Dispatches `ended`, whose `detail` names the notice that the sign-in page shows. When the server
 * rejects the session, `rejected` comes first, and a listener that cancels it keeps the page.
 */
export const sessionEvents = new EventTarget();

/** Rejects with an `ApiError`, or with the signal's reason. */
export function call<Op extends UnguardedOperation>(
  operation: Op,
  request: RequestOf<Op>,
  options?: CallOptions,
): Promise<ResponseOf<Op>> {
  return callWithoutGuard(operation, request, options);
}

/** Only operations with the field `dryRun` may be listed here. Any other would ignore it. */
export function callDryRun<
  Op extends "AdoptOrphan" | "ChangeSecrets" | "CreateProposal" | "DiscardOrphan",
>(operation: Op, request: RequestOf<Op>, options?: CallOptions): Promise<ResponseOf<Op>> {
  return callWithoutGuard(operation, { ...request, dryRun: true }, options);
}

/** Sends any operation as it is. Only ui/guarded-write.ts may import this function. */
export async function callWithoutGuard<Op extends Operation>(
  operation: Op,
  request: RequestOf<Op>,
  options: CallOptions = {},
): Promise<ResponseOf<Op>> {
  const fields: Record<string, unknown> = { ...request };
  const hasToken = messageShapes[`${operation}Request`]?.["clientRequestToken"] !== undefined;
  if (hasToken) fields["clientRequestToken"] ??= crypto.randomUUID();
  const attempt = () => postJson(`call/${operation}`, fields, options).catch(noticeSessionEnd);
  const json = await (hasToken && !fields["dryRun"] ? repeatIfLost(attempt) : attempt());
  return withBytes(json, { message: `${operation}Response` }) as ResponseOf<Op>;
}

/** The server applies a write with a token once, and responds to a repetition as it did then. */
async function repeatIfLost(attempt: () => Promise<unknown>, left = 2): Promise<unknown> {
  try {
    return await attempt();
  } catch (error) {
    const isLost =
      error instanceof ApiError && /^(?:unreachable|outcome_unknown)$/.test(error.code);
    if (!isLost) throw error;
    const { message, status, requestId } = error;
    if (left === 0) throw new ApiError({ code: "outcome_unknown", message, status, requestId });
    await new Promise((resolve) => setTimeout(resolve, 500));
    return repeatIfLost(attempt, left - 1);
  }
}

/**
 * Yields events and heartbeats until the signal aborts, and reconnects from the last position.
 * Never counts as activity. Throws an `ApiError` that a retry cannot fix, such as `access_denied`
 * or `position_too_old`.
 */
export async function* watch(
  request: WatchRequest,
  signal: AbortSignal,
): AsyncGenerator<WatchResponse> {
  let { position } = request;
  let failures = 0;
  while (await isVisibleAfter(Math.min(250 * (2 ** failures - 1), 5_000), signal)) {
    try {
      for await (const message of stream({ ...request, position }, signal)) {
        position = (message.event ?? message.heartbeat)?.position ?? position;
        failures = 0;
        yield message;
      }
    } catch (error) {
      if (!signal.aborted && !isTransient(error)) throw error;
    }
    failures += 1;
  }
}

/** Ends the session on every node, and reloads the page so that nothing stays in memory. */
export async function signOut(): Promise<void> {
  const detail = await post("sign-out", {}).then(
    () => "signed_out",
    (error: unknown) => {
      // Without a response, the browser still has its cookie.
      if (!(error instanceof ApiError) || error.code === "unreachable") throw error;
      return error.status === 401 ? "signed_out" : "not_revoked";
    },
  );
  sessionEvents.dispatchEvent(new CustomEvent("ended", { detail }));
}

/** Posts to /console/api/. Rejects with an `ApiError`, or with the signal's reason. */
export function post(
  path: "session" | "sign-in" | "sign-out" | "sso/start",
  body: object,
  options: PostOptions = {},
): Promise<unknown> {
  return postJson(path, body, options);
}

async function postJson(path: string, body: object, options: PostOptions): Promise<unknown> {
  const response = await send(path, body, options);
  return response.json().catch(() => {
    throw unreachable(options.signal);
  });
}

interface PostOptions extends CallOptions {
  readonly headers?: Record<string, string>;
}

async function send(
  path: string,
  body: object,
  { signal, background, headers }: PostOptions,
): Promise<Response> {
  const response = await fetch(`/console/api/${path}`, {
    method: "POST",
    headers: {
      ...headers,
      "content-type": "application/json",
      "x-holdfast-console": background === true ? "background" : "user",
    },
    body: JSON.stringify(body, (_name, value: unknown) =>
      value instanceof Uint8Array ? value.toBase64() : value,
    ),
    signal: signal ?? null,
  }).catch(() => {
    throw unreachable(signal);
  });
  if (response.ok) return response;
  const { status } = response;
  // A proxy's error page is not ours.
  const fallback = { code: "unreachable", message: `The server returned HTTP ${status}.`, status };
  const fields = (await response.json().catch(() => ({}))) as Partial<ErrorFields>;
  throw new ApiError({ ...fallback, ...fields });
}

/** Drops everything in memory, and loads the page again. */
export function leaveSession(): void {
  sessionEvents.dispatchEvent(new CustomEvent("ended", { detail: "ended" }));
}

function noticeSessionEnd(error: unknown): never {
  const isRejected = error instanceof ApiError && error.status === 401;
  if (isRejected && sessionEvents.dispatchEvent(new Event("rejected", { cancelable: true }))) {
    leaveSession();
  }
  throw error;
}

async function* stream(request: WatchRequest, signal: AbortSignal): AsyncGenerator<WatchResponse> {
  const { body } = await send("watch", request, { signal, background: true }).catch(
    noticeSessionEnd,
  );
  for await (const line of linesOf(body ?? new Blob().stream())) {
    const message = JSON.parse(line) as WatchResponse & { readonly error?: ErrorFields };
    // The stream's cookie has aged, but the browser may hold a newer one.
    if (message.error?.status === 401) return;
    if (message.error !== undefined) throw new ApiError(message.error);
    yield message;
    // A browser opens only six connections to a host, so a hidden tab gives its own back.
    if (document.hidden) return;
  }
}

async function* linesOf(body: NonNullable<Response["body"]>): AsyncGenerator<string> {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let rest = ""; ;) {
      const { value } = await reader.read().catch(() => ({ value: undefined }));
      if (value === undefined) return;
      const lines = (rest + value).split("\n");
      rest = lines.pop() ?? "";
      yield* lines;
    }
  } finally {
    reader.cancel().catch(() => undefined);
  }
}

function isTransient(error: unknown): boolean {
  if (!(error instanceof ApiError)) return false;
  return ["unreachable", "watch_ended"].includes(error.code) || error.status >= 429;
}

/** Waits for `ms`, and then until the tab is visible. False if the signal has aborted. */
async function isVisibleAfter(ms: number, signal: AbortSignal): Promise<boolean> {
  await new Promise((resolve) => setTimeout(resolve, ms));
  while (document.hidden && !signal.aborted) {
    await new Promise((resolve) => setTimeout(resolve, 250));
  }
  return !signal.aborted;
}

function unreachable(signal: AbortSignal | undefined): ApiError {
  signal?.throwIfAborted();
  const message = "The server cannot be reached. Check your connection, then try again.";
  return new ApiError({ code: "unreachable", message, status: 0 });
}

type Shape = (typeof messageShapes)[string][string];

/** Decodes the base64 of every field that the contract declares as bytes. */
function withBytes(value: unknown, shape: Shape | undefined): unknown {
  if (shape === "bytes") return Uint8Array.fromBase64(value as string);
  if (typeof shape !== "object" || "wrappedList" in shape) return value;
  if ("list" in shape) return (value as unknown[]).map((item) => withBytes(item, shape.list));
  return Object.fromEntries(
    Object.entries(value as object).map(([name, field]) => [
      name,
      withBytes(field, "map" in shape ? shape.map : messageShapes[shape.message]?.[name]),
    ]),
  );
}
