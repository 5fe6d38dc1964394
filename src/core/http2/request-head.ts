// Parses a request's headers: its path, its timeout, and the metadata in the form in which the
// grpc-js server would pass it to a handler.
import { Metadata } from "@grpc/grpc-js";
import type { Field } from "./header-decoder.ts";

export interface RequestHead {
  readonly path: string;
  readonly host: string;
  readonly contentType: string;
  /** The `grpc-timeout` header, unparsed. */
  readonly timeout: string | undefined;
  /** The algorithm of the request's compressed messages. */
  readonly encoding: string;
  /** Clone it for each call: calls with identical headers share one `RequestHead`. */
  readonly metadata: Metadata;
}

const neededNames = [":method", ":scheme", ":path"];
const pseudoNames: ReadonlySet<string> = new Set([...neededNames, ":authority"]);
const nameOfHttp = /^[!#$%&'*+.^_`|~0-9a-z-]+$/;
const nameOfGrpc = /^:?[0-9a-z_.-]+$/;
/** The characters that are forbidden in a value (RFC 9113 8.2.1). */
const brokenValue = /[\0\r\n]/;
const valueOfGrpc = /^[ -~]*$/;

/** Connection-specific HTTP/1.1 headers, which HTTP/2 forbids (RFC 9113 8.2.2). */
const ofConnections: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

/** If repeated, the first value counts, as in node:http2. Other headers' values are joined. */
const single: ReadonlySet<string> = new Set(["authorization", "content-type", "user-agent"]);

/** Headers of the gRPC protocol itself, which handlers never see. */
const notMetadata = [
  "grpc-timeout",
  "grpc-encoding",
  "grpc-accept-encoding",
  "accept-encoding",
  "te",
  "content-type",
];

export function requestHead(
  fields: readonly Field[] | "too_long",
): RequestHead | "malformed" | "too_long" {
  if (fields === "too_long") return fields;
  const headers = isInOrder(fields) ? joined(fields) : undefined;
  if (headers === undefined || neededNames.some((name) => !headers.get(name))) return "malformed";
  const textOf = (name: string): string => headers.get(name) ?? "";
  const head = {
    path: textOf(":path"),
    host: textOf(":authority"),
    contentType: textOf("content-type"),
    timeout: headers.get("grpc-timeout"),
    encoding: headers.get("grpc-encoding") ?? "identity",
  };
  for (const name of notMetadata) headers.delete(name);
  // `fromHttp2Headers` omits the pseudo-headers.
  return { ...head, metadata: Metadata.fromHttp2Headers(Object.fromEntries(headers)) };
}

function isPseudo([name]: Field): boolean {
  return name.startsWith(":");
}

function isInOrder(fields: readonly Field[]): boolean {
  const last = fields.findLastIndex(isPseudo);
  return fields.slice(0, last).every(isPseudo);
}

/** Undefined if a field is invalid in HTTP/2. Drops fields that are not valid gRPC metadata. */
function joined(fields: readonly Field[]): Map<string, string> | undefined {
  const headers = new Map<string, string>();
  for (const field of fields) {
    const [name, value] = field;
    const before = headers.get(name);
    if (!isOfHttp2(field) || (before !== undefined && isPseudo(field))) return undefined;
    if (!nameOfGrpc.test(name) || !valueOfGrpc.test(value)) continue;
    if (before === undefined) headers.set(name, value);
    else if (!single.has(name)) headers.set(name, `${before}, ${value}`);
  }
  return headers;
}

function isOfHttp2(field: Field): boolean {
  const [name, value] = field;
  if (brokenValue.test(value)) return false;
  if (isPseudo(field)) return pseudoNames.has(name);
  if (!nameOfHttp.test(name) || ofConnections.has(name)) return false;
  return name !== "te" || value === "trailers";
}
