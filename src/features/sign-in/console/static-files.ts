// Serves the console's build from memory. A request selects an entry of a map, never a file.
import type { IncomingMessage, ServerResponse } from "node:http";
import { extname } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { listPackageFiles, readPackageFile } from "../../../base/package-folder.ts";
import { securityHeaders } from "./responses.ts";

interface StaticFile {
  readonly type: string;
  readonly brotli: Buffer;
  plain?: Buffer;
}

const folder = "dist/console";

const contentTypes: Readonly<Record<string, string>> = {
  ".css": "text/css; charset=utf-8",
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".png": "image/png",
  ".svg": "image/svg+xml",
  ".woff2": "font/woff2",
};

export class StaticFiles {
  /** Read at the first request and all at once, so that an upgrade on disk cannot mix builds. */
  #files: ReadonlyMap<string, StaticFile> | undefined;

  /** `path` is relative to /console/. A path outside assets/ is a deep link to the page. */
  serve(path: string, http: IncomingMessage, response: ServerResponse): void {
    const files = (this.#files ??= load());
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

/** Returns undefined if the build cannot be read, as while npm replaces the package. */
function load(): ReadonlyMap<string, StaticFile> | undefined {
  const files = new Map<string, StaticFile>();
  try {
    for (const name of listPackageFiles(folder).filter((each) => each.endsWith(".br"))) {
      const path = name.slice(0, -".br".length);
      const type = contentTypes[extname(path)] ?? "application/octet-stream";
      files.set(path, { type, brotli: readPackageFile(`${folder}/${name}`) });
    }
  } catch {
    return undefined;
  }
  return files;
}
