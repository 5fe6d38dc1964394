// Backups under a prefix of an S3 bucket. A large one is a multipart upload, a part at a time.
import { utf8 } from "../../base/bytes.ts";
import { ChunkReader } from "../../storage/backups/backup-reader.ts";
import type { S3Url } from "../../storage/backups/s3-url.ts";
import { StoreError, type BackupStore } from "./backup-store.ts";
import type { S3Access } from "./s3-access.ts";
import { bodyOf, elements, errorIn, sendToS3, xmlOf, type S3Request } from "./s3-request.ts";

/** An upload has at most 10,000 parts, so they grow: 429 GiB in all. */
function partBytes(partNumber: number): number {
  return 8 * 1024 * 1024 * Math.ceil(partNumber / 1_000);
}

/** Of 1,000 keys each. */
const maxPages = 1_000;
/** For giving up an upload, which a node that is stopping waits for. */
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
    await using reader = new ChunkReader(pieces);
    const first = await reader.read(partBytes(1));
    if (first.length < partBytes(1)) {
      await this.#xml({ method: "PUT", key, body: first });
      return;
    }
    const begun = await this.#xml({ method: "POST", key, query: { uploads: "" } });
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

  async list(): Promise<readonly string[]> {
    const names: string[] = [];
    let next = {};
    for (let page = 0; page < maxPages; page += 1) {
      const query = { "list-type": "2", delimiter: "/", prefix: this.#prefix, ...next };
      const xml = await this.#xml({ method: "GET", query });
      names.push(...elements(xml, "Key").map((key) => key.slice(this.#prefix.length)));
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
    // Its status is sent before the work is done, so a failure can come with 200.
    const failure = errorIn(await this.#xml({ method: "POST", key, query: { uploadId }, body }));
    if (failure !== undefined) throw new StoreError(`the upload was not completed: ${failure}`);
  }

  #send(request: Omit<S3Request, "bucket">): ReturnType<typeof sendToS3> {
    return sendToS3(this.#access, { bucket: this.#bucket, signal: this.#signal, ...request });
  }

  async #xml(request: Omit<S3Request, "bucket">): Promise<string> {
    return xmlOf(await this.#send(request));
  }
}
