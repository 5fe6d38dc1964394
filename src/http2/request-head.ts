// What the headers of a request say: where it goes, how long its caller waits, and the metadata as
// the server of grpc-js would give it to a handler.
import { Metadata } from "@grpc/grpc-js";
import type { Field } from "./header-decoder.ts";

export interface RequestHead {
  readonly path: string;
  readonly host: string;
  readonly contentType: string;
  /** As it was sent. */
  readonly timeout: string | undefined;
  /** What a compressed message of it is compressed with. */
  readonly encoding: string;
  /** To be cloned for each call: the same head may come again. */
  readonly metadata: Metadata;
}

const neededNames = [":method", ":scheme", ":path"];
const pseudoNames: ReadonlySet<string> = new Set([...neededNames, ":authority"]);
const nameOfHttp = /^[!#$%&'*+.^_`|~0-9a-z-]+$/;
const nameOfGrpc = /^:?[0-9a-z_.-]+$/;
/** What no value may have (RFC 9113 8.2.1). */
const brokenValue = /[\0\r\n]/;
const valueOfGrpc = /^[ -~]*$/;

/** Headers of HTTP/1.1 that speak of a connection (RFC 9113 8.2.2). */
const ofConnections: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

/** Only the first counts, as in node:http2; the values of others are joined. */
const single: ReadonlySet<string> = new Set(["authorization", "content-type", "user-agent"]);

/** For gRPC itself, and never shown to a handler. */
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
  // It leaves out those that begin with a colon.
  return { ...head, metadata: Metadata.fromHttp2Headers(Object.fromEntries(headers)) };
}

function isPseudo([name]: Field): boolean {
  return name.startsWith(":");
}

function isInOrder(fields: readonly Field[]): boolean {
  const last = fields.findLastIndex(isPseudo);
  return fields.slice(0, last).every(isPseudo);
}

/** Nothing when a field is not as HTTP/2 has it; without those that gRPC has no place for. */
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
