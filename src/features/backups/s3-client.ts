// AWS's S3 client, which loads on first use. It sends through our outbound client, so it follows no
// redirect, and credentials go to the configured endpoint only.
import { hash } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import type { S3, S3ClientConfig } from "@aws-sdk/client-s3";
import type { HttpRequest, HttpResponse } from "@smithy/core/protocols";
import { messageOf } from "../../base/errors.ts";
import { openRequest, readAtMost } from "../../base/outbound-http.ts";
import type { AwsCredentials } from "../../core/aws/credentials.ts";
import { StoreError, StoreFullError } from "./backup-store.ts";

export interface S3Connection extends AwsCredentials {
  /** Absent: Amazon S3. */
  readonly endpoint: URL | undefined;
  readonly region: string;
  readonly ca: string | undefined;
  readonly renew?: () => Promise<AwsCredentials>;
}

const maxAttempts = 3;
const idleMs = 60_000;
const maxXmlBytes = 4 * 1024 * 1024;

/** The SDK would look up any missing setting in the process's own variables and profile. */
export function clientSettings({
  endpoint,
  region,
}: Pick<S3Connection, "endpoint" | "region">): S3ClientConfig & {
  region: string;
  forcePathStyle: boolean;
} {
  return {
    // The SDK takes only a host label. Another store's region is used for signing alone.
    region: endpoint === undefined ? region : "us-east-1",
    ...(endpoint && { endpoint: endpoint.origin + endpoint.pathname }),
    forcePathStyle: endpoint !== undefined,
    ignoreConfiguredEndpointUrls: true,
    // The mode "auto" would contact the instance metadata service.
    defaultsMode: "standard",
    // Many S3-compatible stores reject the checksums that the SDK sends by default.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    expectContinueHeader: false,
    // `withRetries` also knows the error codes of those stores.
    maxAttempts: 1,
    retryMode: "standard",
    authSchemePreference: [],
    sigv4aSigningRegionSet: [],
    disableClockSkewCorrection: true,
    disableS3ExpressSessionAuth: true,
    useArnRegion: false,
    useDualstackEndpoint: false,
    useFipsEndpoint: false,
    userAgentAppId: "holdfast",
  };
}

/** A request that fails rejects with `StoreError`, or with the reason of `signal`. */
export async function s3Client(connection: S3Connection, signal?: AbortSignal): Promise<S3> {
  const sdk = await import("@aws-sdk/client-s3");
  const { SignatureV4 } = await import("@smithy/signature-v4");
  let latest: AwsCredentials | undefined;
  const client: S3 = new sdk.S3({
    ...clientSettings(connection),
    // The SDK calls this again shortly before they expire: an upload can outlast a role's session.
    credentials: async () => {
      latest = latest === undefined ? connection : await renewed(connection, latest);
      const { accessKeyId, secretAccessKey, sessionToken = "", expiration } = latest;
      return { accessKeyId, secretAccessKey, sessionToken, ...(expiration && { expiration }) };
    },
    signer: {
      sign: (request) => {
        const { credentials, sha256 } = client.config;
        const scope = { service: "s3", region: connection.region, uriEscapePath: false };
        return new SignatureV4({ ...scope, credentials, sha256 }).sign(request);
      },
    },
    requestHandler: { handle: (request: HttpRequest) => exchange(request, connection.ca, signal) },
  });
  // Renewing the credentials and resolving the endpoint can fail before there is a request.
  client.middlewareStack.add(
    (next) => (call) =>
      next(call).catch((error: unknown) => {
        signal?.throwIfAborted();
        throw error instanceof StoreError ? error : new StoreError(messageOf(error));
      }),
    { step: "initialize" },
  );
  client.middlewareStack.add(
    (next) => (call) => {
      const request = call.request as HttpRequest;
      const body = request.body as string | Uint8Array | undefined;
      // Buckets with Object Lock require Content-MD5.
      if (body !== undefined) request.headers["content-md5"] = hash("md5", body, "base64");
      // This parameter is the SDK's own, and not part of the API that other stores implement.
      delete request.query["x-id"];
      return withRetries(() => next(call), { request, region: connection.region, signal });
    },
    { step: "build", priority: "low" },
  );
  return client;
}

/** A failed renewal is tried again at the next request, for as long as `latest` is valid. */
async function renewed({ renew }: S3Connection, latest: AwsCredentials): Promise<AwsCredentials> {
  try {
    return (await renew?.()) ?? latest;
  } catch (error) {
    if (Number(latest.expiration) > Date.now()) return latest;
    throw error;
  }
}

function originOf({ protocol, hostname, port }: HttpRequest): string {
  return `${protocol}//${hostname}${port === undefined ? "" : `:${port}`}`;
}

/** Only an object is streamed. The SDK would read any other body without a limit. */
async function exchange(
  request: HttpRequest,
  ca: string | undefined,
  signal: AbortSignal | undefined,
): Promise<{ response: HttpResponse }> {
  const { buildQueryString } = await import("@smithy/core/protocols");
  const { method, headers, path, query } = request;
  const search = buildQueryString(query);
  const body = request.body as string | Uint8Array | undefined;
  const url = `${originOf(request)}${path}${search && "?"}${search}`;
  const stream = await openRequest(url, { method, headers, body, signal, ca, idleMs });
  const { statusCode = 0 } = stream;
  // We use no date, and the SDK rejects a response that has one in an unexpected format.
  delete stream.headers["last-modified"];
  const head = { statusCode, headers: stream.headers as Record<string, string> };
  const isRead = method === "GET" && statusCode < 300;
  if (isRead && search === "") return { response: { ...head, body: stream } };
  const xml = String(await readAtMost(bodyOf(stream), maxXmlBytes, "a response of S3"));
  // The SDK would take any other document for an empty listing.
  if (isRead && "list-type" in query && !xml.includes("ListBucketResult")) {
    throw new StoreError("the response to a listing is not a list of objects");
  }
  const undated = xml.replaceAll(/<(LastModified|Initiated)(\s*\/|>[^<]*<\/\1)>/g, "");
  // The SDK notices an error under status 200 only if nothing follows its closing tag.
  return { response: { ...head, body: Buffer.from(undated.trim()) } };
}

/** The body of a response. Throws `StoreError` if the connection ends early. */
export async function* bodyOf(stream: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* stream;
  } catch (cause) {
    throw new StoreError("the connection to S3 ended in the middle of a response", { cause });
  }
}

interface Call {
  readonly request: HttpRequest;
  readonly region: string;
  readonly signal: AbortSignal | undefined;
}

async function withRetries<Result>(
  send: () => Promise<Result>,
  { request, region, signal }: Call,
): Promise<Result> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await send();
    } catch (error) {
      signal?.throwIfAborted();
      const kind = kindOf(error as Failure);
      const reason = reasonOf(error as Failure, region);
      const message = `${request.method} at ${originOf(request)} failed: ${reason}`;
      // No `cause`: the SDK's error holds the whole document, which may echo the session token.
      if (kind === "full") throw new StoreFullError(message);
      if (kind === "permanent" || attempt === maxAttempts) throw new StoreError(message);
    }
    await pause(200 * attempt ** 2, undefined, { signal });
  }
}

interface Failure extends NodeJS.ErrnoException {
  readonly $response?: HttpResponse;
  /** Present if the response is an error document. */
  readonly Code?: string;
}

/** What AWS's SDKs retry under a status below 500, and S3's conflicts that ask for a retry. */
const temporaryCodes =
  /^(RequestTimeout|BadDigest|PriorRequestNotComplete|OperationAborted|SlowDown|TooManyRequests|(Request|Bandwidth)?LimitExceeded|(Request)?Throttl)/;
/** Amazon S3 is never full. Other services have codes of their own. */
const fullCodes = /^\w*(QuotaExceeded|StorageFull)/;

function kindOf({ $response, Code = "" }: Failure): "temporary" | "full" | "permanent" {
  if ($response === undefined) return "temporary";
  const status = $response.statusCode;
  if (status === 507 || fullCodes.test(Code)) return "full";
  const isTemporary = status >= 500 || [408, 429].includes(status) || temporaryCodes.test(Code);
  return isTemporary ? "temporary" : "permanent";
}

function reasonOf({ $response, Code, message, code }: Failure, region: string): string {
  if ($response === undefined) return message || (code ?? "no response");
  const text = Code === undefined ? "" : ` ${Code}: ${message}`;
  const actual = $response.headers["x-amz-bucket-region"] ?? region;
  const hint = actual === region ? "" : ` (the bucket is in region ${actual})`;
  return `HTTP ${$response.statusCode}${text.replace(/\p{Cc}+/gu, " ").slice(0, 300)}${hint}`;
}
