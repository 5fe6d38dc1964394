// Reads a request body into memory, within a size limit and a shared memory budget.
import type { IncomingMessage, ServerResponse } from "node:http";
import { concat } from "../../../base/bytes.ts";
import { refuseCall, type RefusedError } from "../../../contract/errors/errors.ts";
import { callerNetwork } from "../../api/auth/client-address.ts";
import { malformedHead } from "../../api/auth/sigv4.ts";
import type { FullPart } from "../../../contract/errors/requests.ts";
import { CallEnd, type EndSignal } from "../../../base/call-end.ts";

/** The caller disconnected before its request was complete, so no response can be sent. */
export class CallerGone extends Error {
  override readonly name = "CallerGone";
}

/** Aborts when the caller disconnects, or the response is complete. */
export function hangUp(response: ServerResponse): EndSignal {
  const end = new CallEnd();
  response.once("close", () => {
    end.abort();
  });
  return end;
}

/** A raw request body. It may contain a secret, so disposing of it zeroes the bytes. */
export interface Body extends Disposable {
  readonly bytes: Uint8Array;
}

class HeldBody implements Body {
  readonly bytes: Uint8Array;
  readonly #giveBack: () => void;

  constructor(bytes: Uint8Array, giveBack: () => void) {
    this.bytes = bytes;
    this.#giveBack = giveBack;
  }

  [Symbol.dispose](): void {
    this.bytes.fill(0);
    this.#giveBack();
  }
}

export interface BodyLimits {
  readonly limitBytes: number;
  /** The memory budget shared by all bodies that have not been disposed of. */
  readonly budget: BodyBudget;
  /** The timeout for the whole body. If absent, only the server's request timeout applies. */
  readonly leftMs?: number;
  /** The address whose share of the budget is charged; by default the socket's peer. */
  readonly address?: string | undefined;
}

/**
 * Throws `request_too_large` if Content-Length exceeds `limitBytes`. It reads none of the body, so
 * the error response does not wait for the upload.
 */
export function checkBodyLength(request: IncomingMessage, limitBytes: number): void {
  const announced = Number(request.headers["content-length"] ?? 0);
  if (announced > limitBytes) throw tooLarge(limitBytes);
}

/**
 * Reads the whole body. Rejects with `request_too_large` as soon as it exceeds the limit, with
 * `overloaded` if the budget or the network's share of it is spent, and with `timed_out` after
 * `leftMs`. A request with trailers is rejected too.
 */
export async function readBody(
  request: IncomingMessage,
  { limitBytes, budget, leftMs, address = request.socket.remoteAddress }: BodyLimits,
): Promise<Body> {
  const network = callerNetwork(address);
  const chunks: Uint8Array[] = [];
  let length = 0;
  const keep: KeepChunk = (chunk) => {
    if (length + chunk.length > limitBytes) return tooLarge(limitBytes);
    const full = budget.take(network, chunk.length);
    if (full !== undefined) return refuseCall("overloaded", { full });
    length += chunk.length;
    chunks.push(chunk);
    return undefined;
  };
  try {
    if (request.destroyed) throw new CallerGone();
    if (request.complete) takeBuffered(request, keep);
    else await readChunks(request, keep, leftMs);
    if (request.rawTrailers.length > 0) throw malformedHead("Trailers are not accepted.");
    // Most bodies arrive as one chunk, which is not copied and is zeroed on disposal.
    const whole = chunks.length === 1 ? chunks.pop() : undefined;
    return new HeldBody(whole ?? concat(chunks), () => {
      budget.giveBack(network, length);
    });
  } catch (error) {
    budget.giveBack(network, length);
    throw error;
  } finally {
    for (const chunk of chunks) chunk.fill(0);
  }
}

function tooLarge(limitBytes: number): RefusedError {
  return refuseCall("request_too_large", { limitBytes, of: "body_bytes" });
}

/** Returns an error to stop reading. */
type KeepChunk = (chunk: Uint8Array) => RefusedError | undefined;

function takeBuffered(request: IncomingMessage, keep: KeepChunk): void {
  // A paused stream would return a joined copy, and the chunks could not be zeroed.
  request.resume();
  while (request.readableLength > 0) {
    const error = keep(request.read() as Uint8Array);
    if (error !== undefined) throw error;
  }
}

async function readChunks(
  request: IncomingMessage,
  keep: KeepChunk,
  leftMs: number | undefined,
): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const read = new Promise<void>((resolve, reject) => {
    function stop(refused: RefusedError): void {
      request.off("data", onChunk);
      reject(refused);
    }
    function onChunk(chunk: Uint8Array): void {
      const refused = keep(chunk);
      if (refused !== undefined) stop(refused);
    }
    const onTimeout = (): void => {
      stop(refuseCall("timed_out", {}));
    };
    if (leftMs !== undefined) timer = setTimeout(onTimeout, leftMs);
    request.on("data", onChunk);
    request.on("end", resolve);
    // A complete request also emits `close`, after `end`.
    const onGone = (): void => {
      if (!request.readableEnded) reject(new CallerGone());
    };
    request.on("close", onGone);
    request.on("error", onGone);
  });
  try {
    await read;
  } finally {
    clearTimeout(timer);
  }
}

// The total memory that a node allows for unauthenticated bodies. A caller cannot be identified
// until its whole body has arrived and been checked against the signature.

export interface BodyRoom {
  readonly bytes: number;
  /** The most that the callers of one network may use, which leaves capacity for others. */
  readonly networkBytes: number;
}

/** Tracks the bytes reserved for bodies, in total and per network. */
export class BodyBudget {
  readonly #networkBytes: number;
  #left: number;
  /** Keyed by `callerNetwork`. */
  readonly #taken = new Map<string, number>();

  constructor({ bytes, networkBytes }: BodyRoom) {
    this.#left = bytes;
    this.#networkBytes = networkBytes;
  }

  /** Reserves `bytes`, or returns the name of the limit that they would exceed. */
  take(network: string, bytes: number): FullPart | undefined {
    const taken = (this.#taken.get(network) ?? 0) + bytes;
    if (taken > this.#networkBytes) return "bodies_bytes_per_address";
    if (bytes > this.#left) return "bodies_bytes";
    this.#note(network, taken);
    this.#left -= bytes;
    return undefined;
  }

  giveBack(network: string, bytes: number): void {
    this.#note(network, (this.#taken.get(network) ?? 0) - bytes);
    this.#left += bytes;
  }

  #note(network: string, taken: number): void {
    if (taken === 0) this.#taken.delete(network);
    else this.#taken.set(network, taken);
  }
}
