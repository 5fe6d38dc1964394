// Backups under a prefix of an S3 bucket. A large one is a multipart upload, a part at a time.
import { hash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { utf8 } from "../../base/bytes.ts";
import { ChunkReader } from "../../core/storage/backups/backup-reader.ts";
import type { S3Url } from "../../core/storage/backups/s3-url.ts";
import { StoreError, StoreFullError, type BackupStore } from "./backup-store.ts";
import { openRequest } from "../../base/outbound-http.ts";
import {
  awsCredentials,
  CredentialsError,
  isMetadataDisabled,
  profileLocation,
  readSmallFile,
  variablesOf,
  type AwsCredentials,
  type CredentialSources,
} from "../../core/aws/credentials.ts";
import { signedHeaders } from "../../core/aws/sign.ts";
import type { BackupSettings } from "./settings.ts";

/** An upload has at most 10,000 parts, so they grow: 429 GiB in all. */
function partBytes(partNumber: number): number {
  return 8 * 1024 * 1024 * Math.ceil(partNumber / 1_000);
}

/** A page lists 1,000 keys. */
const maxPages = 1_000;
/** The timeout for aborting an upload. Short, because a stopping node waits for it. */
const abortTimeoutMs = 2_000;

export class S3Store implements BackupStore {
  readonly #access: S3Access;
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #signal: AbortSignal | undefined;

  constructor({ bucket, key }: S3Url, access: S3Access, signal?: AbortSignal) {
    this.#access = access;
    this.#bucket = bucket;
    this.#prefix = key === "" || key.endsWith("/") ? key : `${key}/`;
    this.#signal = signal;
  }

  locationOf(name: string): string {
    return `s3://${this.#bucket}/${this.#prefix}${name}`;
  }

  async write(name: string, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    const key = this.#prefix + name;
    // S3 rejects these on the parts of an upload.
    const { encryptionHeaders: headers = {} } = this.#access;
    await using reader = new ChunkReader(pieces);
    const first = await reader.read(partBytes(1));
    if (first.length < partBytes(1)) {
      await this.#xml({ method: "PUT", key, body: first, headers });
      return;
    }
    const begun = await this.#xml({ method: "POST", key, query: { uploads: "" }, headers });
    const [uploadId = ""] = elements(begun, "UploadId");
    try {
      await this.#uploadParts({ key, uploadId }, first, reader);
    } catch (error) {
      const signal = AbortSignal.timeout(abortTimeoutMs);
      // If this fails too, `removeUnfinished` frees the parts after the next backup.
      await this.#xml({ method: "DELETE", key, query: { uploadId }, signal }).catch(() => "");
      throw error;
    }
  }

  async *read(name: string): AsyncGenerator<Uint8Array> {
    yield* bodyOf(await this.#send({ method: "GET", key: this.#prefix + name }));
  }

  list(): Promise<readonly string[]> {
    return this.#names("Key");
  }

  async folders(): Promise<readonly string[]> {
    // A listing also repeats the prefix that was requested.
    return (await this.#names("Prefix")).flatMap((name) => (name === "" ? [] : name.slice(0, -1)));
  }

  async #names(element: "Key" | "Prefix"): Promise<readonly string[]> {
    const names: string[] = [];
    let next = {};
    for (let page = 0; page < maxPages; page += 1) {
      const query = { "list-type": "2", delimiter: "/", prefix: this.#prefix, ...next };
      const xml = await this.#listing(query);
      names.push(...elements(xml, element).map((key) => key.slice(this.#prefix.length)));
      const [token = ""] = elements(xml, "NextContinuationToken");
      if (token === "") return names;
      next = { "continuation-token": token };
    }
    throw new StoreError(`${this.locationOf("")} holds more than a million objects`);
  }

  async remove(name: string): Promise<void> {
    await this.#xml({ method: "DELETE", key: this.#prefix + name });
  }

  async removeUnfinished(isOwn: (name: string) => boolean): Promise<void> {
    const xml = await this.#xml({ method: "GET", query: { uploads: "", prefix: this.#prefix } });
    for (const upload of xml.split("<Upload>").slice(1)) {
      const [[key = ""], [uploadId = ""]] = [elements(upload, "Key"), elements(upload, "UploadId")];
      if (!key.startsWith(this.#prefix) || !isOwn(key.slice(this.#prefix.length))) continue;
      await this.#xml({ method: "DELETE", key, query: { uploadId } });
    }
  }

  /** An endpoint that ends in the bucket turns a listing into a request for an object. */
  async #listing(query: Readonly<Record<string, string>>): Promise<string> {
    const suffix = `/${this.#bucket}`;
    const hint = this.#access.endpoint?.pathname.replace(/\/$/, "").endsWith(suffix)
      ? ` (the endpoint ends in the bucket's name: remove "${suffix}" from it)`
      : "";
    const xml = await this.#xml({ method: "GET", query }).catch((cause: unknown) => {
      throw cause instanceof StoreError ? new StoreError(cause.message + hint, { cause }) : cause;
    });
    if (xml.includes("ListBucketResult")) return xml;
    throw new StoreError(`the response to a listing is not a list of objects${hint}`);
  }

  async #uploadParts(
    { key, uploadId }: { readonly key: string; readonly uploadId: string },
    first: Uint8Array,
    rest: ChunkReader,
  ): Promise<void> {
    const parts: string[] = [];
    for (let body = first; body.length > 0; body = await rest.read(partBytes(parts.length + 1))) {
      const partNumber = String(parts.length + 1);
      const query = { partNumber, uploadId };
      const response = await this.#send({ method: "PUT", key, query, body });
      await xmlOf(response);
      const etag = response.headers.etag ?? "";
      parts.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${etag}</ETag></Part>`);
    }
    const body = utf8(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`);
    await this.#xml({ method: "POST", key, query: { uploadId }, body });
  }

  #send(request: Omit<S3Request, "bucket">): ReturnType<typeof sendToS3> {
    return sendToS3(this.#access, { bucket: this.#bucket, signal: this.#signal, ...request });
  }

  #xml(request: Omit<S3Request, "bucket">): Promise<string> {
    const whole = { bucket: this.#bucket, signal: this.#signal, ...request };
    return sendAndRead(this.#access, whole, async (response) => {
      const xml = await xmlOf(response);
      // The status of a long request is sent before its work is done, so a failure can have 200.
      const failure = errorIn(xml);
      if (failure === undefined) return xml;
      throw new StoreError(`HTTP 200 ${failure}`);
    });
  }
}

// One signed request to an S3 bucket, retried while the failure may be temporary. Redirects are not
// followed, so credentials go to the configured endpoint only.

interface S3Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  readonly bucket: string;
  /** Absent: the request is about the bucket. */
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
}

const maxAttempts = 3;
const renewBeforeMs = 300_000;
const idleTimeoutMs = 60_000;
const maxXmlBytes = 4 * 1024 * 1024;

/** What AWS's SDKs retry under a status below 500, and S3's conflicts that ask for a retry. */
const temporaryCodes =
  /^(RequestTimeout|BadDigest|PriorRequestNotComplete|OperationAborted|SlowDown|TooManyRequests|(Request|Bandwidth)?LimitExceeded|(Request)?Throttl)/;
/** Amazon S3 is never full. Other services have codes of their own. */
const fullCodes = /^\w*(QuotaExceeded|StorageFull)/;

interface Failure {
  readonly failure: string;
  readonly kind: "temporary" | "full" | "permanent";
}

/** Resolves with a successful response, whose body the caller reads. Throws `StoreError`. */
export function sendToS3(access: S3Access, request: S3Request): Promise<IncomingMessage> {
  return sendAndRead(access, request, (response) => Promise.resolve(response));
}

/** `read` gets a successful response. If it throws, the request is retried too. */
async function sendAndRead<Result>(
  access: S3Access,
  request: S3Request,
  read: (response: IncomingMessage) => Promise<Result>,
): Promise<Result> {
  const url = urlOf(access, request);
  for (let attempt = 1; ; attempt += 1) {
    const outcome = await exchange(access, request, url)
      .then<Failure | { readonly result: Result }>(async (response) =>
        isSuccess(response) ? { result: await read(response) } : failureOf(access, response),
      )
      .catch(brokenExchange);
    if ("result" in outcome) return outcome.result;
    request.signal?.throwIfAborted();
    if (outcome.kind !== "temporary" || attempt === maxAttempts) {
      const message = `${request.method} at ${url.origin} failed: ${outcome.failure}`;
      throw outcome.kind === "full" ? new StoreFullError(message) : new StoreError(message);
    }
    await pause(200 * attempt ** 2, undefined, { signal: request.signal });
  }
}

function isSuccess({ statusCode = 0 }: IncomingMessage): boolean {
  return statusCode >= 200 && statusCode < 300;
}

async function failureOf(access: S3Access, response: IncomingMessage): Promise<Failure> {
  const { statusCode: status = 0 } = response;
  const error = errorIn(await xmlOf(response)) ?? "";
  const failure = `HTTP ${status} ${error}`.trim() + regionHint(access, response);
  if (status === 507 || fullCodes.test(error)) return { failure, kind: "full" };
  const isTemporary = status >= 500 || [408, 429].includes(status) || temporaryCodes.test(error);
  return { failure, kind: isTemporary ? "temporary" : "permanent" };
}

function brokenExchange(error: unknown): Failure {
  const { message, code = "no response" } = error as NodeJS.ErrnoException;
  return { failure: message === "" ? code : message, kind: "temporary" };
}

function regionHint({ region }: S3Access, { headers }: IncomingMessage): string {
  const actual = String(headers["x-amz-bucket-region"] ?? region);
  return actual === region ? "" : ` (the bucket is in region ${actual})`;
}

async function exchange(access: S3Access, request: S3Request, url: URL): Promise<IncomingMessage> {
  const { method, body, signal } = request;
  // An upload can outlast a role's session.
  if ((access.expiration?.getTime() ?? Infinity) - Date.now() < renewBeforeMs) {
    Object.assign(access, await access.renew?.());
  }
  // Buckets with Object Lock require Content-MD5.
  const own = { ...request.headers, ...(body && { "content-md5": hash("md5", body, "base64") }) };
  const scope = { service: "s3", region: access.region };
  const headers = await signedHeaders({ method, url, headers: own, body }, access, scope);
  return openRequest(url, { method, headers, body, signal, ca: access.ca, idleMs: idleTimeoutMs });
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

/** The body of a response. Throws `StoreError` if the connection ends early. */
async function* bodyOf(response: IncomingMessage): AsyncGenerator<Uint8Array> {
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
function errorIn(xml: string): string | undefined {
  if (!/<Error[ >]/.test(xml)) return undefined;
  const text = [...elements(xml, "Code"), ...elements(xml, "Message")].join(": ");
  return text.replace(/\p{Cc}+/gu, " ").slice(0, 300);
}

// The S3 endpoint and credentials come from the `backup` section first, then from the variables and
// files of the AWS CLI. The instance metadata service is contacted only if the section enables it.

export type S3Settings = Pick<
  BackupSettings,
  | "endpoint"
  | "region"
  | "credentialsFile"
  | "caFile"
  | "instanceRole"
  | "serverSideEncryption"
  | "sseKmsKeyId"
>;

export interface S3Access extends AwsCredentials {
  /** Absent: Amazon S3. */
  readonly endpoint: URL | undefined;
  readonly region: string;
  readonly ca: string | undefined;
  readonly encryptionHeaders?: Readonly<Record<string, string>>;
  readonly renew?: () => Promise<AwsCredentials>;
}

type Environment = Readonly<Record<string, string | undefined>>;

/** Throws `StoreError`. */
export async function resolveS3Access(
  settings: S3Settings,
  environment: Environment,
): Promise<S3Access> {
  const variable = variablesOf(withoutOwnVariables(environment));
  const caFile = settings.caFile ?? variable("AWS_CA_BUNDLE");
  const usesInstanceRole = settings.instanceRole === true && !isMetadataDisabled(variable);
  const noInstanceRole = usesInstanceRole
    ? undefined
    : "the instance role is off (backup.instanceRole); the keys of admin.env do not count for S3";
  try {
    const profile = await profileLocation({ variable, file: settings.credentialsFile });
    const { endpoint, region } = locationOf(settings, variable, profile);
    const ca = caFile === undefined ? undefined : readSmallFile(caFile);
    const renew = (): Promise<AwsCredentials> =>
      awsCredentials({ variable, file: settings.credentialsFile, region, ca, noInstanceRole });
    return { ...(await renew()), endpoint, region, ca, renew, ...encryptionOf(settings) };
  } catch (cause) {
    throw cause instanceof CredentialsError ? new StoreError(cause.message, { cause }) : cause;
  }
}

function locationOf(
  settings: S3Settings,
  variable: CredentialSources["variable"],
  profile: Awaited<ReturnType<typeof profileLocation>>,
): Pick<S3Access, "endpoint" | "region"> {
  const endpoint = settings.endpoint ?? variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL");
  const region = settings.region ?? variable("AWS_REGION", "AWS_DEFAULT_REGION");
  return {
    endpoint: endpointOf(endpoint ?? profile.endpoint),
    region: region ?? profile.region ?? "us-east-1",
  };
}

function encryptionOf(settings: S3Settings): Pick<S3Access, "encryptionHeaders"> {
  const { sseKmsKeyId: key, serverSideEncryption: kind = key && "aws:kms" } = settings;
  if (kind === undefined) return {};
  const header = "x-amz-server-side-encryption";
  return {
    encryptionHeaders: { [header]: kind, ...(key && { [`${header}-aws-kms-key-id`]: key }) },
  };
}

/** A shell that has loaded admin.env has `AWS_` variables that are for Holdfast, not for S3. */
function withoutOwnVariables(environment: Environment): Environment {
  const isOwnKey = environment["AWS_ACCESS_KEY_ID"]?.startsWith("HFKA") === true;
  const isOwnCa = environment["AWS_CA_BUNDLE"] === environment["HOLDFAST_CA_FILE"];
  return {
    ...environment,
    ...(isOwnKey && { AWS_ACCESS_KEY_ID: undefined }),
    ...(isOwnCa && { AWS_CA_BUNDLE: undefined }),
  };
}

function endpointOf(text: string | undefined): URL | undefined {
  if (text === undefined) return undefined;
  if (/^https?:\/\//i.test(text) && URL.canParse(text)) return new URL(text);
  throw new StoreError("the S3 endpoint must be a URL that begins with https:// or http://");
}
