// The body of a request, in memory and never more of it than allowed.
import type { IncomingMessage, ServerResponse } from "node:http";
import { concat } from "../../base/bytes.ts";
import { refuseCall, type RefusedError } from "../../contract/errors/errors.ts";
import { callerNetwork } from "../../api/auth/client-address.ts";
import { malformedHead } from "../../api/auth/sigv4.ts";
import type { FullPart } from "../../contract/errors/requests.ts";
import { CallEnd, type EndSignal } from "../../base/call-end.ts";

/** The caller went away before the request was whole: there is nobody to answer. */
export class CallerGone extends Error {
  override readonly name = "CallerGone";
}

/** Aborts when the caller has gone, or has its response. */
export function hangUp(response: ServerResponse): EndSignal {
  const end = new CallEnd();
  response.once("close", () => {
    end.abort();
  });
  return end;
}

/** A body as it came. It may spell a secret: disposing of it wipes it. */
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
  /** What all bodies share that nobody has disposed of yet. */
  readonly budget: BodyBudget;
  /** Until its last byte. Absent: as long as the connection may take for a request. */
  readonly leftMs?: number;
  /** Whose share of the budget it takes; by default the socket's peer. */
  readonly address?: string | undefined;
}

/**
 * Refuses with request_too_large a body that says it is longer than `limitBytes`: before a byte of
 * it is read, so that the answer does not wait for it.
 */
export function checkBodyLength(request: IncomingMessage, limitBytes: number): void {
  const announced = Number(request.headers["content-length"] ?? 0);
  if (announced > limitBytes) throw tooLarge(limitBytes);
}

/**
 * Reads the body to its end. Refuses with request_too_large as soon as it is, with overloaded when
 * the budget is spent, or what a network may have of it, with timed_out, and trailers.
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
    await readChunks(request, keep, leftMs);
    // Most come in one piece, which is wiped as the body then.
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

/** Gives back why nothing more is to be read. */
type KeepChunk = (chunk: Uint8Array) => RefusedError | undefined;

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
    request.on("end", () => {
      if (request.rawTrailers.length > 0) reject(malformedHead("Trailers are not accepted."));
      else resolve();
    });
    // A request that is whole is closed too, later on.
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

// The memory of a node that the bodies of strangers may take together: nobody can be told from
// anybody before the whole of a body is there to be checked against its signature.

export interface BodyRoom {
  readonly bytes: number;
  /** Of which the callers of one network have no more than this: others still find room. */
  readonly networkBytes: number;
}

/** Bytes that are there to be taken, and are given back. */
export class BodyBudget {
  readonly #networkBytes: number;
  #left: number;
  /** By network, as `callerNetwork` has it. */
  readonly #taken = new Map<string, number>();

  constructor({ bytes, networkBytes }: BodyRoom) {
    this.#left = bytes;
    this.#networkBytes = networkBytes;
  }

  /** Takes so many, if they are left. Otherwise gives back what is full. */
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
