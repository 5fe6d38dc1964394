// The files that a node hands out, and their checksums. A request selects one of a fixed list of
// names, never a path. Nothing is read until the first request, and a file is hashed again only if
// it has changed, so an operator can add an executable without a restart.
import { createHash } from "node:crypto";
import { createReadStream, type Stats } from "node:fs";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { errorCode } from "../../base/errors.ts";
import { once } from "../../base/once.ts";
import type { Log } from "../../core/observability/log.ts";

export interface OfferedFile {
  /** Such as `linux-x64`, or `javascript` for the archive. */
  readonly platform: string;
  readonly name: string;
  readonly open: () => Readable;
  readonly bytes: number;
  /** SHA-256, in hex. */
  readonly checksum: string;
}

export interface FileSources {
  readonly version: string;
  /** Returns the command as JavaScript, which has about 1 MB and is then kept in memory. */
  readonly readArchive: () => Buffer;
  /** Present if the node runs from an executable. */
  readonly own: { readonly platform: string; readonly path: string } | undefined;
  /** The operator's folder of executables. */
  readonly folder: string | undefined;
}

type Candidate = Pick<OfferedFile, "platform" | "name"> & { readonly path: string };

/** A download has stalled if its client takes no chunk for a while. */
const chunkBytes = 128 * 1024;
const archiveName = "holdfast-cli.tar.gz";

const platforms = ["linux-x64", "linux-arm64", "darwin-x64", "darwin-arm64"];

export class OfferedFiles {
  readonly #candidates: readonly Candidate[];
  readonly #archive: () => OfferedFile;
  readonly #log: Pick<Log, "warn">;
  /** By path. Requests that arrive during the hashing share its promise. */
  readonly #hashed = new Map<string, { stamp: string; checksum: Promise<string | undefined> }>();

  constructor({ version, readArchive, own, folder }: FileSources, log: Pick<Log, "warn">) {
    this.#candidates = platforms.flatMap((platform) => {
      const name = `holdfast-${version}-${platform}`;
      if (platform === own?.platform) return [{ platform, name, path: own.path }];
      return folder === undefined ? [] : [{ platform, name, path: join(folder, name) }];
    });
    this.#archive = once(() => describeArchive(readArchive()));
    this.#log = log;
  }

  /** Reads one file at a time, so that hashing occupies one of the threads that also sync disks. */
  async list(): Promise<OfferedFile[]> {
    const files: OfferedFile[] = [];
    for (const candidate of this.#candidates) {
      const file = await this.#describe(candidate);
      if (file !== undefined) files.push(file);
    }
    return [...files, this.#archive()];
  }

  async find(name: string): Promise<OfferedFile | undefined> {
    if (name === archiveName) return this.#archive();
    const candidate = this.#candidates.find((each) => each.name === name);
    return candidate && (await this.#describe(candidate));
  }

  async #describe({ platform, name, path }: Candidate): Promise<OfferedFile | undefined> {
    const stats = await stat(path).catch(() => undefined);
    if (stats?.isFile() !== true || stats.size === 0) return undefined;
    const stamp = stampOf(stats);
    let hashed = this.#hashed.get(path);
    if (hashed?.stamp !== stamp) {
      hashed = { stamp, checksum: this.#hash(path) };
      this.#hashed.set(path, hashed);
    }
    const checksum = await hashed.checksum;
    const bytes = stats.size;
    const open = (): Readable =>
      createReadStream(path, { end: bytes - 1, highWaterMark: chunkBytes });
    return checksum === undefined ? undefined : { platform, name, open, bytes, checksum };
  }

  async #hash(path: string): Promise<string | undefined> {
    const hash = createHash("sha256");
    try {
      for await (const chunk of createReadStream(path, { highWaterMark: 256 * 1024 })) {
        hash.update(chunk as Buffer);
      }
      return hash.digest("hex");
    } catch (error) {
      this.#log.warn("The installer cannot read a file, so it does not offer it", { error });
      // A lack of permission lasts until the file changes. Any other failure may pass.
      if (errorCode(error) !== "EACCES") this.#hashed.delete(path);
      return undefined;
    }
  }
}

function describeArchive(content: Buffer): OfferedFile {
  const checksum = createHash("sha256").update(content).digest("hex");
  const chunks = Array.from({ length: Math.ceil(content.length / chunkBytes) }, (_, at) =>
    content.subarray(at * chunkBytes, (at + 1) * chunkBytes),
  );
  const open = (): Readable => Readable.from(chunks);
  return { platform: "javascript", name: archiveName, open, bytes: content.length, checksum };
}

/** The time of change also moves with a `chmod`, and a copy cannot preserve it. */
function stampOf({ ino, size, ctimeMs }: Stats): string {
  return `${ino} ${size} ${ctimeMs}`;
}
