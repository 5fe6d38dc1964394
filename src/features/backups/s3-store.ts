// Backups under a prefix of an S3 bucket. A large one is a multipart upload, a part at a time.
import type { CompletedPart, PutObjectRequest, S3 } from "@aws-sdk/client-s3";
import { ChunkReader } from "../../core/storage/backups/backup-reader.ts";
import type { S3Url } from "../../core/storage/backups/s3-url.ts";
import { StoreError, type BackupStore } from "./backup-store.ts";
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
import { bodyOf, s3Client, type S3Connection } from "./s3-client.ts";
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
  #loaded: Promise<S3> | undefined;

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
    await using reader = new ChunkReader(pieces);
    const s3 = await this.#client();
    const object = { ...this.#object(name), ...this.#access.encryption };
    let Body = await reader.read(partBytes(1));
    if (Body.length < partBytes(1)) {
      await s3.putObject({ ...object, Body });
      return;
    }
    const { UploadId } = await s3.createMultipartUpload(object);
    const upload = { ...this.#object(name), UploadId: UploadId ?? "" };
    try {
      const Parts: CompletedPart[] = [];
      for (let PartNumber = 1; Body.length > 0; PartNumber += 1) {
        const { ETag } = await s3.uploadPart({ ...upload, PartNumber, Body });
        Parts.push({ PartNumber, ETag });
        Body = await reader.read(partBytes(PartNumber + 1));
      }
      await s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } });
    } catch (error) {
      // If this fails too, `removeUnfinished` frees the parts after the next backup.
      await s3Client(this.#access, AbortSignal.timeout(abortTimeoutMs))
        .then((client) => client.abortMultipartUpload(upload))
        .catch(() => undefined);
      throw error;
    }
  }

  async *read(name: string): AsyncGenerator<Uint8Array> {
    const { Body } = await (await this.#client()).getObject(this.#object(name));
    yield* bodyOf(Body as AsyncIterable<Uint8Array>);
  }

  async list(): Promise<readonly string[]> {
    return [...(await this.#listing()).sizes.keys()];
  }

  async sizeOf(name: string): Promise<number | undefined> {
    return (await this.#listing()).sizes.get(name);
  }

  async folders(): Promise<readonly string[]> {
    return (await this.#listing()).folders;
  }

  async remove(name: string): Promise<void> {
    await (await this.#client()).deleteObject(this.#object(name));
  }

  async removeUnfinished(isOwn: (name: string) => boolean): Promise<void> {
    const s3 = await this.#client();
    const [Bucket, Prefix] = [this.#bucket, this.#prefix];
    const { Uploads = [] } = await s3.listMultipartUploads({ Bucket, Prefix });
    for (const { Key = "", UploadId = "" } of Uploads) {
      if (!Key.startsWith(Prefix) || !isOwn(Key.slice(Prefix.length))) continue;
      await s3.abortMultipartUpload({ Bucket, Key, UploadId });
    }
  }

  async #listing(): Promise<{ sizes: Map<string, number | undefined>; folders: string[] }> {
    const s3 = await this.#client();
    const request = { Bucket: this.#bucket, Prefix: this.#prefix, Delimiter: "/" };
    const start = this.#prefix.length;
    const sizes = new Map<string, number | undefined>();
    const folders: string[] = [];
    let token: string | undefined;
    for (let count = 0; count < maxPages; count += 1) {
      const page = await s3
        .listObjectsV2({ ...request, ContinuationToken: token })
        .catch((cause: unknown) => this.#failListing(cause));
      const { Contents = [], CommonPrefixes = [], NextContinuationToken = "" } = page;
      for (const { Key = "", Size } of Contents) sizes.set(Key.slice(start), Size);
      folders.push(...CommonPrefixes.map(({ Prefix = "" }) => Prefix.slice(start, -1)));
      token = NextContinuationToken;
      if (token === "") return { sizes, folders };
    }
    throw new StoreError(`${this.locationOf("")} holds more than a million objects`);
  }

  /** An endpoint that ends in the bucket turns a listing into a request for an object. */
  #failListing(cause: unknown): never {
    const suffix = `/${this.#bucket}`;
    const hint = this.#access.endpoint?.pathname.replace(/\/$/, "").endsWith(suffix)
      ? ` (the endpoint ends in the bucket's name: remove "${suffix}" from it)`
      : "";
    throw cause instanceof StoreError ? new StoreError(cause.message + hint, { cause }) : cause;
  }

  #object(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  #client(): Promise<S3> {
    return (this.#loaded ??= s3Client(this.#access, this.#signal));
  }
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

export interface S3Access extends S3Connection {
  readonly encryption?: Pick<PutObjectRequest, "ServerSideEncryption" | "SSEKMSKeyId">;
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

function encryptionOf(settings: S3Settings): Pick<S3Access, "encryption"> {
  const { sseKmsKeyId: key, serverSideEncryption: kind = key ? "aws:kms" : undefined } = settings;
  return { encryption: { ServerSideEncryption: kind, SSEKMSKeyId: key } };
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
