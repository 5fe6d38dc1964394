// The installer's routes, which need no sign-in and work on a sealed node:
//
//   GET /install.sh               the script, with the checksums of this node's files
//   GET /install/CHECKSUM/NAME    a file, if this node has it with exactly that checksum
//
// Anyone may call them, so they must leave the node's CPU, memory and network to its reads. A file
// is streamed in chunks, and all downloads share one rate of bytes. A request beyond a limit gets
// 429 instead of a place in a queue, and the script tries again.
import type { IncomingMessage, ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { Clock } from "../../base/clock.ts";
import { TokenBuckets } from "../../base/token-buckets.ts";
import { installScriptPath } from "../../contract/install-line.ts";
import type { LimitName, OnLimit } from "../../contract/limit-names.ts";
import { callerNetwork, type TrustedProxies } from "../../core/api/auth/client-address.ts";
import type { RouteHandler } from "../../core/transport/https/listen.ts";
import type { OfferedFile, OfferedFiles } from "./offered-files.ts";

const mebibyte = 1024 * 1024;

export const installerLimits = {
  /** The `curl` that fetches the script does not retry, so a whole fleet fits into one burst. */
  requestsPerAddress: { capacity: 2_000, perSecond: 100 },
  requests: { capacity: 8_000, perSecond: 400 },
  bytes: { capacity: 256 * mebibyte, perSecond: 64 * mebibyte },
  downloads: 64,
  downloadsPerAddress: 16,
  /** A download ends if its client reads nothing for this long, or takes `downloadMs` in all. */
  stalledMs: 30_000,
  downloadMs: 20 * 60_000,
};

export interface InstallerRoutesDeps {
  readonly files: Pick<OfferedFiles, "find">;
  /** Returns the script for a request with this Host header. */
  readonly writeScript: (host: string) => Promise<string>;
  readonly proxies: TrustedProxies;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly limits: typeof installerLimits;
  readonly onLimit: OnLimit;
}

const commonHeaders = {
  "x-content-type-options": "nosniff",
  // The script depends on the Host header, and a miss on the node that a load balancer chose.
  "cache-control": "no-store",
};

export class InstallerRoutes {
  readonly #deps: InstallerRoutesDeps;
  readonly #requestsPerAddress: TokenBuckets;
  readonly #requests: TokenBuckets;
  readonly #bytes: TokenBuckets;
  /** The downloads in progress, each with its caller's network. */
  readonly #downloads = new Map<ServerResponse, string>();

  constructor(deps: InstallerRoutesDeps) {
    this.#deps = deps;
    const { requestsPerAddress, requests, bytes } = deps.limits;
    this.#requestsPerAddress = new TokenBuckets({ ...requestsPerAddress, keys: 10_000 });
    this.#requests = new TokenBuckets({ ...requests, keys: 1 });
    this.#bytes = new TokenBuckets({ ...bytes, keys: 1 });
  }

  list(): [string, RouteHandler][] {
    return [
      [`GET ${installScriptPath}`, (request, response) => this.#serveScript(request, response)],
      ["GET /install/*", (request, response) => this.#serveFile(request, response)],
    ];
  }

  async #serveScript(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (!this.#admit(this.#networkOf(request), response)) return;
    try {
      sendText(response, 200, await this.#deps.writeScript(request.headers.host ?? ""));
    } catch {
      sendText(response, 500, "This node cannot read the installer's files.\n");
    }
  }

  async #serveFile(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const network = this.#networkOf(request);
    if (!this.#admit(network, response)) return;
    const [, checksum, name] = /^\/install\/(\w+)\/([^/?]+)(?:\?|$)/.exec(request.url ?? "") ?? [];
    const file = name === undefined ? undefined : await this.#deps.files.find(name);
    if (file === undefined || file.checksum !== checksum) {
      sendText(response, 404, "This node has no file with that name and checksum.\n");
      return;
    }
    const limit = this.#findReachedLimit(network);
    if (limit !== undefined) {
      this.#reject(limit, response);
      return;
    }
    this.#downloads.set(response, network);
    try {
      await this.#stream(file, response);
    } catch {
      // The client has left, or the file has gone. The client sees a download that was cut short.
      response.destroy();
    } finally {
      this.#downloads.delete(response);
    }
  }

  async #stream({ open, bytes }: OfferedFile, response: ServerResponse): Promise<void> {
    const { limits, onLimit } = this.#deps;
    const ending = new AbortController();
    const expire = (): void => {
      onLimit("download_time");
      ending.abort();
    };
    const stalled = setTimeout(expire, limits.stalledMs);
    const late = setTimeout(expire, limits.downloadMs);
    // A download that waits for its rate would not notice that its client has left.
    response.once("close", () => {
      ending.abort();
    });
    const { signal } = ending;
    const waitForBytes = (count: number): Promise<void> => this.#waitForBytes(count, signal);
    response.writeHead(200, {
      ...commonHeaders,
      "content-type": "application/octet-stream",
      "content-length": bytes,
    });
    response.flushHeaders();
    try {
      await pipeline(
        open(),
        async function* (chunks: AsyncIterable<Buffer>) {
          for await (const chunk of chunks) {
            await waitForBytes(chunk.length);
            stalled.refresh();
            yield chunk;
          }
        },
        response,
        { signal },
      );
    } finally {
      clearTimeout(stalled);
      clearTimeout(late);
    }
  }

  async #waitForBytes(count: number, signal: AbortSignal): Promise<void> {
    while (!this.#bytes.take("", this.#deps.clock.monotonicMs(), count)) {
      await sleep(20, undefined, { signal });
    }
  }

  #networkOf(request: IncomingMessage): string {
    return callerNetwork(this.#deps.proxies.clientOf(request));
  }

  /** Responds itself if the request is beyond a rate. */
  #admit(network: string, response: ServerResponse): boolean {
    const now = this.#deps.clock.monotonicMs();
    if (this.#requestsPerAddress.take(network, now) && this.#requests.take("", now)) return true;
    this.#reject("installer_rate", response);
    return false;
  }

  #findReachedLimit(network: string): LimitName | undefined {
    const { downloads, downloadsPerAddress } = this.#deps.limits;
    const own = [...this.#downloads.values()].filter((each) => each === network);
    if (own.length >= downloadsPerAddress) return "downloads_per_address";
    return this.#downloads.size >= downloads ? "downloads" : undefined;
  }

  #reject(limit: LimitName, response: ServerResponse): void {
    this.#deps.onLimit(limit);
    response.setHeader("retry-after", "5");
    sendText(response, 429, "This node is busy with other downloads. Try again.\n");
  }
}

function sendText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, {
    ...commonHeaders,
    "content-type": "text/plain; charset=utf-8",
    "content-length": Buffer.byteLength(text),
  });
  response.end(text);
}
