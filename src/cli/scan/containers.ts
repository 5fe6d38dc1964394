// Opens gzip streams and tar archives, also inside each other, as in a container image.
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { extract } from "tar-stream";
import { readFailure, TextError } from "../../base/text-file.ts";
import { Embedded } from "./embedded.ts";

export type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>;

export interface Reader {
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
/** A tar header. */
const headBytes = 512;
/** How many entries' names are read as one file. */
const maxNames = 1_000;

interface Place {
  readonly reader: Reader;
  readonly path: readonly string[];
  readonly depth: number;
  /** Shared by everything inside one input. */
  readonly expanded: { bytes: number };
}

/** Reports every failure to the reader. */
export function readContent(chunks: Chunks, reader: Reader): Promise<void> {
  return guarded(chunks, { reader, path: [], depth: 0, expanded: { bytes: 0 } });
}

function guarded(chunks: Chunks, place: Place): Promise<void> {
  return read(chunks, place).catch((error: unknown) => {
    place.reader.onGap(place.path, "failed", readFailure(error));
  });
}

async function read(chunks: Chunks, place: Place): Promise<void> {
  const { head, all } = await peek(chunks);
  const start = head.toString("hex", 0, 16);
  const isGzip = start.startsWith("1f8b08");
  const inner = { ...place, depth: place.depth + 1 };
  const isContainer = isGzip || isTar(head);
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

/** The oldest format has no `ustar`. Its checksum counts its own eight bytes as spaces. */
function isTar(head: Buffer): boolean {
  if (head.toString("latin1", 257, 262) === "ustar") return true;
  const bytes = [...head.subarray(0, 148), ...head.subarray(156, headBytes)];
  const sum = bytes.reduce((all, byte) => all + byte, 8 * 0x20);
  return head[511] === 0 && Number.parseInt(head.toString("latin1", 148, 156), 8) === sum;
}

async function readGzip(chunks: AsyncIterable<Buffer>, place: Place): Promise<void> {
  const gunzip = createGunzip();
  let fedBytes = 0;
  async function* counted(): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      fedBytes += chunk.length;
      yield chunk;
    }
  }
  async function* limited(inner: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of inner) {
      if ((place.expanded.bytes += chunk.length) > limits.expandedGiB * 2 ** 30) {
        throw new TextError(`expands to more than ${limits.expandedGiB} GiB`);
      }
      yield chunk;
    }
  }
  // zlib takes a zero byte after a member for padding, and ends its output without an error.
  const hasRest = (): boolean => gunzip.readableEnded && gunzip.bytesWritten < fedBytes;
  let reading: Promise<void> = Promise.resolve();
  await pipeline(
    counted,
    gunzip,
    (inner: AsyncIterable<Buffer>) => (reading = read(limited(inner), place)),
  )
    // A pipeline fails without waiting for its end, and the reader takes one file at a time.
    .finally(() => reading.catch(() => undefined))
    .catch((error: unknown) => {
      if (hasRest()) return;
      const isOfZlib = (error as NodeJS.ErrnoException).code?.startsWith("Z_");
      throw isOfZlib ? new TextError(`damaged gzip stream: ${(error as Error).message}`) : error;
    });
  if (hasRest()) throw new TextError("has other bytes after the gzip stream");
}

async function readTar(chunks: AsyncIterable<Buffer>, place: Place): Promise<void> {
  const { reader } = place;
  const archive = extract({ allowUnknownFormat: true });
  const source = Readable.from(chunks).on("error", (error) => {
    archive.destroy(error);
  });
  source.pipe(archive);
  // A value may be a file's name or a link's target.
  const names: string[] = [];
  const readNames = () => reader.onFile(place.path, [Buffer.from(names.splice(0).join("\n"))]);
  try {
    for await (const entry of archive) {
      const { name, linkname, type } = entry.header;
      const path = [...place.path, name];
      if (reader.isExcluded(name)) reader.onGap(path, "skipped", "excluded");
      else if (type !== "directory" && entry.header.size) {
        await guarded(kept(entry), { ...place, path });
      }
      entry.resume();
      if (names.push(`${name} ${linkname ?? ""}`) === maxNames) await readNames();
    }
  } catch (error) {
    throw error instanceof TextError
      ? error
      : new TextError(`damaged tar archive: ${readFailure(error)}`);
  } finally {
    source.destroy();
    await readNames();
  }
}

/** Ending an entry's own iterator early would destroy the archive, and lose its later entries. */
function kept(entry: AsyncIterable<unknown>): AsyncIterable<Buffer> {
  const iterator = entry[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
  return { [Symbol.asyncIterator]: () => ({ next: () => iterator.next() }) };
}

async function peek(chunks: Chunks): Promise<{ head: Buffer; all: AsyncIterable<Buffer> }> {
  const rest = joined(chunks);
  let first = Buffer.alloc(0);
  while (first.length < headBytes) {
    const next = await rest.next();
    if (next.done === true) break;
    first = Buffer.concat([first, next.value]);
  }
  return { head: first, all: joined([first], rest) };
}

async function* joined(...sources: readonly Chunks[]): AsyncGenerator<Buffer> {
  for (const source of sources) for await (const chunk of source) yield chunk;
}
