// What a scan reads: files, folders and standard input, and the content of gzip streams.
import { createReadStream, readdirSync, statSync } from "node:fs";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { printErr } from "../../base/terminal.ts";
import { readFailure, TextError } from "../../base/text-file.ts";
import type { Gap } from "../../contract/scan/load-values.ts";

type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>;

export interface Input {
  readonly name: string;
  readonly commit?: string | undefined;
  readonly chunks: Chunks;
}

export type Exclusion = (path: string) => boolean;

/** A pattern matches whole components anywhere in a path. Only `*` is special. */
export function exclusionOf(patterns: readonly string[]): Exclusion {
  const forms = patterns.map((pattern) => {
    const literal = pattern.replace(/^\.?\/|\/$/g, "").replace(/[^\w*]/g, "\\$&");
    return new RegExp(`(^|/)${literal.replace(/\*+/g, "[^/]*")}(/|$)`);
  });
  return (path) => forms.some((form) => form.test(path));
}

export function* pathInputs(
  paths: readonly string[],
  isExcluded: Exclusion,
): Generator<Input | Gap> {
  for (const path of paths) {
    if (path === "-") yield { name: "(standard input)", chunks: standardInput() };
    else yield* walk(Buffer.from(path), isExcluded);
  }
}

/** Paths are bytes, because a file's name need not be UTF-8. */
function* walk(path: Buffer, isExcluded: Exclusion): Generator<Input | Gap> {
  const name = nameOf(path);
  try {
    if (isExcluded(name)) yield { kind: "skipped", name, reason: "excluded" };
    else if (name.endsWith(".git/objects")) {
      yield { kind: "skipped", name, reason: "needs --history" };
    } else if (statSync(path).isDirectory()) yield* walkFolder(path, isExcluded);
    else yield { name, chunks: createReadStream(path, { highWaterMark: 256 * 1024 }) };
  } catch (error) {
    yield { kind: "failed", name, reason: readFailure(error) };
  }
}

function* walkFolder(folder: Buffer, isExcluded: Exclusion): Generator<Input | Gap> {
  const parent = folder.toString("latin1").replace(/\/?$/, "/");
  for (const entry of readdirSync(folder, { encoding: "latin1", withFileTypes: true })) {
    const path = Buffer.from(parent + entry.name, "latin1");
    if (entry.isFile() || entry.isDirectory()) yield* walk(path, isExcluded);
    else yield { kind: "skipped", name: nameOf(path), reason: "symbolic link or special file" };
  }
}

function nameOf(path: Buffer): string {
  return path.toString().replace(/^\.\/(?=.)/, "");
}

async function* standardInput(): AsyncGenerator<Buffer> {
  let isEmpty = true;
  for await (const chunk of process.stdin.isTTY ? pasted() : process.stdin) {
    isEmpty = false;
    yield chunk as Buffer;
  }
  // Most likely the command before the pipe has failed.
  if (isEmpty) throw new TextError("empty");
}

/** Without echo. It reads past the first line, or the shell would run the rest of a pasted key. */
async function* pasted(): AsyncGenerator<Buffer> {
  const lines = createInterface({ input: process.stdin, terminal: true, historySize: 0 });
  lines.on("SIGINT", () => process.exit(130));
  printErr("Paste the text, then press Enter and Ctrl-D. It is not shown.\n");
  for await (const line of lines) yield Buffer.from(`${line}\n`);
}

/** The first bytes of zip, xz, Zstandard, bzip2, 7-Zip, RAR, LZ4 and gzip, in hexadecimal. */
const compressed = /^(504b0304|fd377a58|28b52ffd|425a683.3141|377abcaf|526172211a|04224d18|1f8b08)/;
const headBytes = 6;

/** Decompresses gzip once. Throws if content stays compressed, after passing on its bytes. */
export async function readContent(chunks: Chunks, onChunk: (chunk: Buffer) => void): Promise<void> {
  const pass = async ({ head, all }: Peeked): Promise<void> => {
    for await (const chunk of all) onChunk(chunk);
    if (compressed.test(head)) throw new TextError("compressed; unpack it, or use --exclude");
  };
  const outer = await peek(chunks);
  if (!outer.head.startsWith("1f8b08")) return pass(outer);
  const gunzip = createGunzip();
  let fedBytes = 0;
  async function* counted(): AsyncGenerator<Buffer> {
    for await (const chunk of outer.all) {
      fedBytes += chunk.length;
      yield chunk;
    }
  }
  // zlib takes a zero byte after a member for padding, and ends its output without an error.
  const hasRest = (): boolean => gunzip.readableEnded && gunzip.bytesWritten < fedBytes;
  await pipeline(counted, gunzip, async (inner: AsyncIterable<Buffer>) =>
    pass(await peek(inner)),
  ).catch((error: unknown) => {
    if (!hasRest()) throw error;
  });
  if (hasRest()) throw new TextError("has other bytes after the gzip stream");
}

interface Peeked {
  readonly head: string;
  readonly all: AsyncIterable<Buffer>;
}

async function peek(chunks: Chunks): Promise<Peeked> {
  const rest = joined(chunks);
  let first = Buffer.alloc(0);
  while (first.length < headBytes) {
    const next = await rest.next();
    if (next.done === true) break;
    first = Buffer.concat([first, next.value]);
  }
  return { head: first.toString("hex", 0, headBytes), all: joined([first], rest) };
}

async function* joined(...sources: readonly Chunks[]): AsyncGenerator<Buffer> {
  for (const source of sources) for await (const chunk of source) yield chunk;
}
