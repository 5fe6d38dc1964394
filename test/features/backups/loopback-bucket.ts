// A bucket on loopback with the requests that small backups and their retention need.
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { S3Store } from "../../../src/features/backups/s3-store.ts";

const prefix = "region/";

export class LoopbackBucket implements AsyncDisposable {
  readonly url = `s3://backups/${prefix}`;
  readonly #objects = new Map<string, Buffer>();
  readonly #server = createServer((request, response) => void this.#respond(request, response));

  static async start(): Promise<LoopbackBucket> {
    const bucket = new LoopbackBucket();
    await once(bucket.#server.listen(0, "127.0.0.1"), "listening");
    return bucket;
  }

  open(signal: AbortSignal): S3Store {
    const { port } = this.#server.address() as AddressInfo;
    const access = {
      endpoint: new URL(`http://127.0.0.1:${port}`),
      region: "us-east-1",
      ca: undefined,
      accessKeyId: "test",
      secretAccessKey: "test",
    };
    return new S3Store({ bucket: "backups", key: prefix }, access, signal);
  }

  names(): string[] {
    return [...this.#objects.keys()].map((key) => key.slice(prefix.length)).sort();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#server.close(), "close");
    this.#server.closeAllConnections();
    await closed;
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(String(request.url), "http://127.0.0.1");
    const key = pathname.slice("/backups/".length);
    const body = await buffer(request);
    if (request.method === "PUT") this.#objects.set(key, body);
    if (request.method === "DELETE") this.#objects.delete(key);
    if (request.method !== "GET") response.end();
    else if (searchParams.has("uploads")) response.end("<ListMultipartUploadsResult/>");
    else response.end(key === "" ? this.#listing() : this.#objects.get(key));
  }

  #listing(): string {
    const entries = [...this.#objects].map(
      ([key, { length }]) => `<Contents><Key>${key}</Key><Size>${length}</Size></Contents>`,
    );
    return `<ListBucketResult>${entries.join("")}</ListBucketResult>`;
  }
}
