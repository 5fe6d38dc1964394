// Header fields as they came over the wire. Node joins repeated fields, drops a second
// Authorization and lets the first of two Hosts win, so nothing here looks at `request.headers`.
import { refuseCall, type RefusedError } from "../../contract/errors/errors.ts";

export interface WireHeaders {
  /** By lower-case name; of a repeated field, the first. */
  readonly values: ReadonlyMap<string, string>;
  /** Lower-case names that came more than once. */
  readonly repeated: ReadonlySet<string>;
}

const fieldLimit = 64;
export const tooManyFields = "There are too many header fields.";

/** Fields whose meaning must not depend on who counts them. */
const never = { repeated: /^(?:host|authorization|content-|transfer-encoding$|x-amz-)/ };

/** What no AWS client sends here, and what would let two readers see two requests. */
const unwelcome = ["upgrade", "trailer", "content-encoding"];

/**
 * Reads `IncomingMessage.rawHeaders`: name and value in turn.
 *
 * Refuses with malformed_request more than 64 fields, control characters, a field that frames or
 * signs the request and is repeated or not ASCII, and fields that change how the body is read.
 */
export function readHeaders(rawHeaders: readonly string[]): WireHeaders {
  if (rawHeaders.length > 2 * fieldLimit) throw malformedHead(tooManyFields);
  const values = new Map<string, string>();
  const repeated = new Set<string>();
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = (rawHeaders[at] ?? "").toLowerCase();
    const value = rawHeaders[at + 1] ?? "";
    if (!isAcceptable(name, value)) throw malformedHead("A header value is not plain ASCII.");
    if (values.has(name)) repeated.add(name);
    else values.set(name, value);
  }
  checkFraming(values, repeated);
  return { values, repeated };
}

/**
 * Not every reader takes folded lines, tabs and NUL the same way. Bytes beyond ASCII are harmless
 * in other fields: a user agent may name its system in the local language.
 */
function isAcceptable(name: string, value: string): boolean {
  if (/^[\x20-\x7e]*$/.test(value)) return true;
  return !never.repeated.test(name) && /^[\x20-\x7e\x80-\xff]*$/.test(value);
}

function checkFraming(values: ReadonlyMap<string, string>, repeated: ReadonlySet<string>): void {
  for (const name of repeated) {
    if (never.repeated.test(name)) throw malformedHead("A header field is there more than once.");
  }
  if (unwelcome.some((name) => values.has(name))) {
    throw malformedHead("Upgrade, Trailer and Content-Encoding are not accepted.");
  }
  const transferEncoding = values.get("transfer-encoding");
  if (transferEncoding === undefined) return;
  if (transferEncoding !== "chunked" || values.has("content-length")) {
    throw malformedHead("The length of the body is not clear.");
  }
}

export function malformedHead(reason: string): RefusedError {
  return refuseCall("malformed_request", { reason });
}
