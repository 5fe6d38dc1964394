// Opens gzip streams and tar archives, also inside each other, as in a container image.
import type { Writable } from "node:stream";
import { createGunzip } from "node:zlib";
import { readFailure, TextError } from "../../base/text-file.ts";
import { ByteSource, type Chunks } from "./byte-source.ts";
import { Embedded } from "./embedded.ts";
import { blockBytes, isTarHeader, tarPieces, type TarMember } from "./tar.ts";

export interface FileVisitor {
  /** Reads one file to its end. `path` has its name in each archive around it, outermost first. */
  onFile(path: readonly string[], chunks: Chunks): Promise<void>;
  onGap(path: readonly string[], kind: "failed" | "skipped", reason: string): void;
  isExcluded(name: string): boolean;
}

/** Listed in docs/reference/limits.md. */
const limits = { depth: 8, expandedGiB: 64 };
const tooDeep = `nested more than ${limits.depth} deep`;
/** The first bytes of the compressed formats that a scan does not open, in hexadecimal. */
const unsupported = Object.entries({
  zip: /^504b0304/,
  xz: /^(fd377a58|5d0000..0)/,
  Zstandard: /^28b52ffd/,
  bzip2: /^425a683.3141/,
  "7-Zip": /^377abcaf/,
  RAR: /^526172211a/,
  LZ4: /^04224d18/,
  "a Debian package": /^213c617263683e0a64656269616e/,
  RPM: /^edabeedb/,
  SquashFS: /^68737173/,
  "zlib or a Git object": /^78(01|9c|da)/,
  "a Git pack or bundle": /^(5041434b000000|2320763.206769742062756e646c65)/,
});
/** Of a tar archive, besides its files. The overlap is longer than any form of a value. */
const otherBytes = { held: 8 << 20, overlap: 512 << 10 };

interface Place {
  readonly reader: FileVisitor;
  readonly path: readonly string[];
  readonly depth: number;
  /** Shared by everything inside one input. */
  readonly expanded: { bytes: number };
}

/** Reports every failure to the reader. */
export function readContent(chunks: Chunks, reader: FileVisitor): Promise<void> {
  return guarded(chunks, { reader, path: [], depth: 0, expanded: { bytes: 0 } });
}

function guarded(chunks: Chunks, place: Place): Promise<void> {
  return read(chunks, place).catch((error: unknown) => {
    place.reader.onGap(place.path, "failed", readFailure(error));
  });
}

async function read(chunks: Chunks, place: Place): Promise<void> {
  const source = new ByteSource(chunks);
  try {
    await readSource(source, place);
  } finally {
    await source.close();
  }
}

async function readSource(all: ByteSource, place: Place): Promise<void> {
  const head = await all.peek(blockBytes);
  const start = head.toString("hex", 0, 16);
  const isGzip = start.startsWith("1f8b08");
  const inner = { ...place, depth: place.depth + 1 };
  const isContainer = isGzip || isTarHeader(head) || head.toString("latin1", 257, 262) === "ustar";
  if (isContainer && place.depth < limits.depth) return (isGzip ? readGzip : readTar)(all, inner);
  const embedded = new Embedded(head);
  await place.reader.onFile(place.path, embedded.watch(all));
  if (isContainer) throw new TextError(tooDeep);
  for (const content of embedded.contents()) {
    if (place.depth === limits.depth) throw new TextError(tooDeep);
    await guarded([content], { ...inner, path: [...place.path, "(gzip in base64)"] });
  }
  requireSupported(start);
}

function requireSupported(start: string): void {
  const [format] = unsupported.find(([, form]) => form.test(start)) ?? [];
  if (format) throw new TextError(`compressed as ${format}; unpack it, or use --exclude`);
}

async function readGzip(source: ByteSource, place: Place): Promise<void> {
  let damage: Error | undefined;
  try {
    await read(inflated(source, place), place);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code?.startsWith("Z_") !== true) throw error;
    damage = error as Error;
  }
  if (damage !== undefined) {
    await place.reader.onFile(place.path, source);
    throw new TextError(`damaged gzip stream: ${damage.message}`);
  }
  // BSD's tar fills its last block with zeros.
  for await (const chunk of source) {
    const start = chunk.findIndex((byte) => byte !== 0);
    if (start === -1) continue;
    source.unread(chunk.subarray(start));
    await read(source, place);
  }
}

/** Leaves in the source what follows the last member. zlib stops there at a zero byte. */
async function* inflated(source: ByteSource, { expanded }: Place): AsyncGenerator<Buffer> {
  const gunzip = createGunzip({ chunkSize: 256 * 1024 });
  const feed = async (): Promise<void> => {
    for (
      let fed = 0, chunk = await source.next();
      chunk !== undefined;
      chunk = await source.next()
    ) {
      fed += chunk.length;
      await written(gunzip, chunk);
      if (gunzip.bytesWritten === fed) continue;
      source.unread(chunk.subarray(gunzip.bytesWritten - fed));
      break;
    }
    gunzip.end();
  };
  const feeding = feed().catch((error: unknown) => gunzip.destroy(error as Error));
  try {
    for await (const chunk of gunzip as AsyncIterable<Buffer>) {
      if ((expanded.bytes += chunk.length) > limits.expandedGiB * 2 ** 30) {
        throw new TextError(`expands to more than ${limits.expandedGiB} GiB`);
      }
      yield chunk;
    }
  } finally {
    gunzip.destroy();
    await feeding;
  }
}

/** A stream that has failed does not call back. */
function written(stream: Writable, chunk: Buffer): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stream.off("close", done);
      resolve();
    };
    if (stream.destroyed) resolve();
    else stream.once("close", done).write(chunk, done);
  });
}

async function readMember({ name, content }: TarMember, place: Place): Promise<void> {
  const path = [...place.path, name];
  if (place.reader.isExcluded(name)) place.reader.onGap(path, "skipped", "excluded");
  else await guarded(content, { ...place, path });
}

async function readTar(source: ByteSource, place: Place): Promise<void> {
  const { reader } = place;
  // The reader takes one file at a time, so the archive's own bytes wait.
  let [others, length] = [[] as Buffer[], 0];
  try {
    for await (const piece of tarPieces(source)) {
      if ("name" in piece) {
        await readMember(piece, place);
        continue;
      }
      // A copy, because a slice would keep its whole chunk.
      others.push(Buffer.from(piece.other));
      if ((length += piece.other.length) > otherBytes.held) {
        const all = Buffer.concat(others);
        await reader.onFile(place.path, [all]);
        [others, length] = [[all.subarray(-otherBytes.overlap)], otherBytes.overlap];
      }
    }
  } finally {
    await reader.onFile(place.path, [Buffer.concat(others)]);
  }
}
