// Decodes HPACK header blocks (RFC 7541) and converts their fields with a given function. A client
// sends nearly the same block with each call, so results are cached by the block's bytes.
import { ConnectionError, errorCode } from "./frames.ts";
import { huffmanText } from "./huffman.ts";

export type Field = readonly [name: string, value: string];

/** The static table (RFC 7541, Appendix A): one field per line, indexed from 1. */
const staticFields: readonly Field[] = `:authority
:method GET
:method POST
:path /
:path /index.html
:scheme http
:scheme https
:status 200
:status 204
:status 206
:status 304
:status 400
:status 404
:status 500
accept-charset
accept-encoding gzip, deflate
accept-language
accept-ranges
accept
access-control-allow-origin
age
allow
authorization
cache-control
content-disposition
content-encoding
content-language
content-length
content-location
content-range
content-type
cookie
date
etag
expect
expires
from
host
if-match
if-modified-since
if-none-match
if-range
if-unmodified-since
last-modified
link
location
max-forwards
proxy-authenticate
proxy-authorization
range
referer
refresh
retry-after
server
set-cookie
strict-transport-security
transfer-encoding
user-agent
vary
via
www-authenticate`
  .split("\n")
  .map((line) => {
    const [name = "", ...value] = line.split(" ");
    return [name, value.join(" ")];
  });

/** The maximum size of the dynamic table: the default, which we never raise. */
const maxTableBytes = 4_096;
/** Limits per block. The excess is still decoded, because it may update the dynamic table. */
export const maxFieldBytes = 65_536;
const maxFields = 128;

/** The cache's limits: the size of a cached block, and the number of blocks. */
const knownBlockBytes = 512;
const knownBlocks = 32;

export class HeaderDecoder<Made> {
  readonly #make: (fields: readonly Field[] | "too_long") => Made;
  /** The dynamic table, newest entry last. */
  readonly #table: Field[] = [];
  #tableBytes = 0;
  #tableLimit = maxTableBytes;
  /** Results by block bytes. Cleared whenever the dynamic table changes. */
  readonly #known = new Map<string, Made>();
  /** The number of changes to the dynamic table. */
  #changes = 0;

  constructor(make: (fields: readonly Field[] | "too_long") => Made) {
    this.#make = make;
  }

  /** Must be called for every block, in order. Throws `ConnectionError` for an invalid one. */
  decode(block: Buffer): Made {
    const key = block.length > knownBlockBytes ? undefined : block.toString("latin1");
    const known = key === undefined ? undefined : this.#known.get(key);
    if (known !== undefined) return known;
    const before = this.#changes;
    const made = this.#make(this.#fieldsOf(new BlockReader(block)));
    if (key === undefined || before !== this.#changes) return made;
    if (this.#known.size === knownBlocks) this.#known.clear();
    this.#known.set(key, made);
    return made;
  }

  #fieldsOf(reader: BlockReader): readonly Field[] | "too_long" {
    while (reader.first >= 0x20 && reader.first < 0x40) this.#limitTable(reader.integer(5));
    const fields: Field[] = [];
    let bytes = 0;
    while (!reader.isAtEnd) {
      const field = this.#fieldFrom(reader);
      bytes += bytesOf(field);
      if (bytes <= maxFieldBytes && fields.length < maxFields) fields.push(field);
      else bytes = Infinity;
    }
    return bytes === Infinity ? "too_long" : fields;
  }

  #fieldFrom(reader: BlockReader): Field {
    const { first } = reader;
    if (first >= 0x80) return this.#at(reader.integer(7));
    if (first >= 0x40) {
      const field = this.#literal(reader, 6);
      this.#remember(field);
      return field;
    }
    if (first >= 0x20) throw broken("the table changes its size after a field");
    return this.#literal(reader, 4);
  }

  #literal(reader: BlockReader, indexBits: number): Field {
    const index = reader.integer(indexBits);
    const name = index === 0 ? reader.text() : this.#at(index)[0];
    return [name, reader.text()];
  }

  #at(index: number): Field {
    const field =
      index > staticFields.length
        ? this.#table[this.#table.length + staticFields.length - index]
        : staticFields[index - 1];
    if (field === undefined) throw broken("there is no such field in the table");
    return field;
  }

  #remember(field: Field): void {
    const bytes = bytesOf(field);
    this.#shrinkTo(this.#tableLimit - bytes);
    if (bytes > this.#tableLimit) return;
    this.#table.push(field);
    this.#tableBytes += bytes;
  }

  #limitTable(limit: number): void {
    if (limit > maxTableBytes) throw broken("the table would be larger than it may be");
    this.#tableLimit = limit;
    this.#shrinkTo(limit);
  }

  /** Every change to the dynamic table calls this first, which invalidates the cache. */
  #shrinkTo(bytes: number): void {
    this.#changes += 1;
    this.#known.clear();
    while (this.#tableBytes > bytes) {
      const oldest = this.#table.shift();
      if (oldest === undefined) return;
      this.#tableBytes -= bytesOf(oldest);
    }
  }
}

/** RFC 7541 4.1. */
function bytesOf([name, value]: Field): number {
  return name.length + value.length + 32;
}

function broken(reason: string): ConnectionError {
  return new ConnectionError(errorCode.compression, `a header block cannot be read: ${reason}`);
}

class BlockReader {
  readonly #block: Buffer;
  #at = 0;

  constructor(block: Buffer) {
    this.#block = block;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#block.length;
  }

  /** The next byte, which identifies the representation, without consuming it; 0 at the end. */
  get first(): number {
    return this.#block[this.#at] ?? 0;
  }

  /** Reads an integer with a prefix of `bits` bits (RFC 7541 5.1). */
  integer(bits: number): number {
    const limit = 2 ** bits - 1;
    let value = this.#byte() & limit;
    if (value < limit) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#byte();
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw broken("a number is too long");
  }

  text(): string {
    const isShortened = this.first >= 0x80;
    const length = this.integer(7);
    const bytes = this.#block.subarray(this.#at, this.#at + length);
    if (bytes.length < length) throw broken("a text is cut off");
    this.#at += length;
    const text = isShortened ? huffmanText(bytes) : bytes.toString("latin1");
    if (text === undefined) throw broken("a text is not in the code");
    return text;
  }

  #byte(): number {
    const byte = this.#block[this.#at];
    if (byte === undefined) throw broken("it is cut off");
    this.#at += 1;
    return byte;
  }
}

// Encodes header blocks. Every field is a literal without indexing, so the peer's dynamic table
// stays empty and no block depends on another.

const nothing = Buffer.alloc(0);

/** Names and values must be ASCII, as in gRPC. `before`: an encoded block to prepend. */
export function headerBlock(fields: readonly Field[], before: Buffer = nothing): Buffer {
  // A zero byte (literal without indexing), then the name and value, each prefixed by its length.
  let text = "";
  for (const [name, value] of fields) {
    text += `\0${lengthOf(name)}${name}${lengthOf(value)}${value}`;
  }
  const block = Buffer.allocUnsafe(before.length + text.length);
  block.set(before);
  block.write(text, before.length, "latin1");
  return block;
}

/** The length prefix of a string without Huffman coding (RFC 7541 5.2), one character per byte. */
function lengthOf({ length }: string): string {
  if (length < 127) return String.fromCharCode(length);
  const bytes = [127];
  let rest = length - 127;
  for (; rest >= 128; rest >>= 7) bytes.push((rest & 0x7f) | 0x80);
  return String.fromCharCode(...bytes, rest);
}
