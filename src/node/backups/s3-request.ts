// One signed request to an S3 bucket, retried while the failure may be temporary. Redirects are not
// followed, so credentials go to the configured endpoint only.
import { hash } from "node:crypto";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import { setTimeout as pause } from "node:timers/promises";
import { hex, utf8 } from "../../base/bytes.ts";
import { scopeText, sha256Hex, sign, signingKey, stringToSign } from "../../api/auth/signature.ts";
import { StoreError } from "./backup-store.ts";
import type { S3Access } from "./s3-access.ts";

export interface S3Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  readonly bucket: string;
  /** Absent: the request is about the bucket. */
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly signal?: AbortSignal | undefined;
}

const maxAttempts = 3;
const idleTimeoutMs = 60_000;
const maxXmlBytes = 4 * 1024 * 1024;

/** Resolves with a successful response, whose body the caller reads. Throws `StoreError`. */
export async function sendToS3(access: S3Access, request: S3Request): Promise<IncomingMessage> {
  const url = urlOf(access, request);
  for (let attempt = 1; ; attempt += 1) {
    const outcome = await tryOnce(access, request, url);
    if (!("failure" in outcome)) return outcome;
    request.signal?.throwIfAborted();
    if (!outcome.isTemporary || attempt === maxAttempts) {
      throw new StoreError(`${request.method} at ${url.origin} failed: ${outcome.failure}`);
    }
    await pause(200 * attempt ** 2, undefined, { signal: request.signal });
  }
}

async function tryOnce(
  access: S3Access,
  request: S3Request,
  url: URL,
): Promise<IncomingMessage | { readonly failure: string; readonly isTemporary: boolean }> {
  try {
    const response = await exchange(access, request, url);
    const status = response.statusCode ?? 0;
    if (status >= 200 && status < 300) return response;
    const failure =
      `HTTP ${status} ${errorIn(await xmlOf(response)) ?? ""}`.trim() +
      regionHint(access, response);
    return { failure, isTemporary: status >= 500 || status === 429 };
  } catch (error) {
    const { message, code = "no response" } = error as NodeJS.ErrnoException;
    return { failure: message === "" ? code : message, isTemporary: true };
  }
}

function regionHint({ region }: S3Access, { headers }: IncomingMessage): string {
  const actual = String(headers["x-amz-bucket-region"] ?? region);
  return actual === region ? "" : ` (the bucket is in region ${actual})`;
}

function exchange(access: S3Access, request: S3Request, url: URL): Promise<IncomingMessage> {
  const { method, body, signal } = request;
  return new Promise((resolve, reject) => {
    const headers = signedHeaders(access, request, url);
    const options = { method, headers, signal, ca: access.ca, timeout: idleTimeoutMs };
    const sent = (url.protocol === "https:" ? httpsRequest : httpRequest)(url, options, resolve);
    sent.on("timeout", () => sent.destroy(new Error(`no data for ${idleTimeoutMs / 1_000} s`)));
    sent.on("error", reject);
    sent.end(body);
  });
}

/** Path style, except at Amazon for bucket names that its wildcard certificate covers. */
export function urlOf(
  { endpoint, region }: Pick<S3Access, "endpoint" | "region">,
  { bucket, key, query = {} }: Pick<S3Request, "bucket" | "key" | "query">,
): URL {
  const amazon = `s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
  const atAmazon = bucket.includes(".") ? `${amazon}/${bucket}` : `${bucket}.${amazon}`;
  const base =
    endpoint === undefined
      ? `https://${atAmazon}`
      : `${endpoint.origin}${endpoint.pathname.replace(/\/$/, "")}/${bucket}`;
  const path = key === undefined ? "" : `/${key.split("/").map(encode).join("/")}`;
  const pairs = Object.entries(query).sort(([one], [other]) => (one < other ? -1 : 1));
  const search = pairs.map(([name, value]) => `${name}=${encode(value)}`).join("&");
  return new URL(`${base}${path}${search === "" ? "" : "?"}${search}`);
}

/** RFC 3986, as Signature Version 4 requires: the URL is then its own canonical form. */
function encode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

function signedHeaders(access: S3Access, request: S3Request, url: URL): Record<string, string> {
  const { accessKeyId, secretAccessKey, sessionToken, region } = access;
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
  const bodySha256 = sha256Hex(request.body ?? "");
  // In the order of their names. Buckets with Object Lock require Content-MD5.
  const headers = {
    ...(request.body && { "content-md5": hash("md5", request.body, "base64") }),
    host: url.host,
    "x-amz-content-sha256": bodySha256,
    "x-amz-date": time,
    ...(sessionToken !== undefined && { "x-amz-security-token": sessionToken }),
  };
  const names = Object.keys(headers).join(";");
  const lines = Object.entries(headers).map(([name, value]) => `${name}:${value}\n`);
  const target = [request.method, url.pathname, url.search.slice(1)];
  const canonical = [...target, lines.join(""), names, bodySha256].join("\n");
  const scope = { time, region, service: "s3" };
  const signature = sign(signingKey(utf8(secretAccessKey), scope), stringToSign(scope, canonical));
  const credential = `Credential=${accessKeyId}/${scopeText(scope)}`;
  return {
    ...headers,
    authorization: `AWS4-HMAC-SHA256 ${credential}, SignedHeaders=${names}, Signature=${hex(signature)}`,
  };
}

/** The body of a response. Throws `StoreError` when it breaks off. */
export async function* bodyOf(response: IncomingMessage): AsyncGenerator<Uint8Array> {
  try {
    yield* response as AsyncIterable<Uint8Array>;
  } catch (cause) {
    throw new StoreError("the connection to S3 ended in the middle of a response", { cause });
  }
}

export async function xmlOf(response: IncomingMessage): Promise<string> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of bodyOf(response)) {
    length += chunk.length;
    if (length > maxXmlBytes) throw new StoreError("a response of S3 is larger than 4 MiB");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

const entities: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
};

/** The text of every element of this name. S3's responses need no more of XML than this. */
export function elements(xml: string, name: string): readonly string[] {
  return Array.from(xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, "g")), ([, text = ""]) =>
    text.replace(/&(\w+);|&#(\d+|x[\da-f]+);/gi, (whole, entity?: string, code?: string) =>
      entity === undefined ? String.fromCharCode(Number(`0${code}`)) : (entities[entity] ?? whole),
    ),
  );
}

/** The code and message of an error document, and nothing else of it: it may echo the request. */
export function errorIn(xml: string): string | undefined {
  if (!/<Error[ >]/.test(xml)) return undefined;
  const text = [...elements(xml, "Code"), ...elements(xml, "Message")].join(": ");
  return text.replace(/\p{Cc}+/gu, " ").slice(0, 300);
}
