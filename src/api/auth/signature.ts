// The arithmetic of Signature Version 4 (AWS: "Create a signed AWS API request"): what is signed,
// and with which key. The path is always `/` and the query always empty: the server has no others.
import { hash } from "node:crypto";
import { concat, utf8 } from "../../base/bytes.ts";
import { hmacSha256 } from "../../crypto/keyed-hash.ts";

export interface SignedContent {
  /** By lower-case name; it holds every name of `signedHeaders`. */
  readonly headers: ReadonlyMap<string, string>;
  readonly signedHeaders: readonly string[];
  readonly bodySha256: string;
}

/** Where and when a signature holds. */
export interface Scope {
  /** `yyyymmddThhmmssZ`, as the request has it. */
  readonly time: string;
  readonly region: string;
  readonly service: string;
}

export function canonicalRequest({ headers, signedHeaders, bodySha256 }: SignedContent): string {
  let lines = "";
  for (const name of signedHeaders) lines += `${name}:${canonicalValue(headers.get(name) ?? "")}\n`;
  return `POST\n/\n\n${lines}\n${signedHeaders.join(";")}\n${bodySha256}`;
}

/** Trimmed, and one space where there were several. */
function canonicalValue(value: string): string {
  return (value.includes("  ") ? value.replace(/ +/g, " ") : value).trim();
}

export function stringToSign(scope: Scope, request: string): string {
  return `AWS4-HMAC-SHA256\n${scope.time}\n${scopeText(scope)}\n${sha256Hex(request)}`;
}

/** What an access key signs with on one day, in one region, for one service. */
export function signingKey(secretAccessKey: Uint8Array, scope: Scope): Uint8Array {
  const first = concat([utf8("AWS4"), secretAccessKey]);
  const day = hmac(first, scope.time.slice(0, 8));
  first.fill(0);
  return hmac(hmac(hmac(day, scope.region), scope.service), "aws4_request");
}

/** The 32 bytes of the signature. */
export function sign(key: Uint8Array, text: string): Uint8Array {
  return hmac(key, text);
}

export function sha256Hex(content: string | Uint8Array): string {
  return hash("sha256", content, "hex");
}

/** The same for all that one key signs on one day, in one region, for one service. */
export function scopeText({ time, region, service }: Scope): string {
  return `${time.slice(0, 8)}/${region}/${service}/aws4_request`;
}

function hmac(key: Uint8Array, content: string): Uint8Array {
  return hmacSha256(key, [Buffer.from(content)]);
}
