// Serves the console's build from memory. A request selects an entry of a map, never a file.
import { readdir, readFile } from "node:fs/promises";
import type { IncomingMessage, ServerResponse } from "node:http";
import { extname, join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { securityHeaders } from "./responses.ts";

interface StaticFile {
  readonly type: string;
  readonly brotli: Buffer;
  plain?: Buffer;
}

const contentTypes: Readonly<Record<string, string>> = {
  ".css": "text/css; charset=utf-8",
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".png": "image/png",
  ".svg": "image/svg+xml",
  ".woff2": "font/woff2",
};

export class StaticFiles {
  readonly #folder: string;
  /** Read at the first request and all at once, so that an upgrade on disk cannot mix builds. */
  #files: Promise<ReadonlyMap<string, StaticFile>> | undefined;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** `path` is relative to /console/. A path outside assets/ is a deep link to the page. */
  async serve(path: string, http: IncomingMessage, response: ServerResponse): Promise<void> {
    const files = await (this.#files ??= load(this.#folder)).catch(() => {
      this.#files = undefined;
    });
    const isAsset = path.startsWith("assets/");
    const file = files?.get(isAsset ? path : "index.html");
    if (file === undefined) {
      response.writeHead(404, { ...securityHeaders, "content-type": "text/plain" });
      response.end(isAsset ? "Not found.\n" : "This node cannot read the console's files.\n");
      return;
    }
    const isCompressed = acceptsBrotli(http);
    const body = isCompressed ? file.brotli : (file.plain ??= brotliDecompressSync(file.brotli));
    response.writeHead(200, {
      ...securityHeaders,
      // The name of an asset has the hash of its contents.
      ...(isAsset && { "cache-control": "public, max-age=31536000, immutable" }),
      ...(isCompressed && { "content-encoding": "br" }),
      "content-type": file.type,
      "content-length": body.length,
      vary: "accept-encoding",
    });
    response.end(body);
  }
}

function acceptsBrotli({ headers }: IncomingMessage): boolean {
  return /\bbr\b(?!;q=0(?:,|$))/.test(headers["accept-encoding"] ?? "");
}

async function load(folder: string): Promise<ReadonlyMap<string, StaticFile>> {
  const files = new Map<string, StaticFile>();
  for (const name of await readdir(folder, { recursive: true })) {
    if (!name.endsWith(".br")) continue;
    const path = name.slice(0, -".br".length);
    const type = contentTypes[extname(path)] ?? "application/octet-stream";
    files.set(path, { type, brotli: await readFile(join(folder, name)) });
  }
  return files;
}
