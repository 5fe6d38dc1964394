// Header blocks of HPACK (RFC 7541), from their bytes to whatever is made of their fields. A caller
// sends nearly the same block with each call: what was made of it is found by its bytes.
import { ConnectionError, errorCode } from "./frames.ts";
import { huffmanText } from "./huffman.ts";

export type Field = readonly [name: string, value: string];

/** RFC 7541, Appendix A: a line a field, counted from 1. */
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

/** What the far end may have us remember: nobody is told of another figure. */
const tableBytesMost = 4_096;
/** What is kept of one block. The rest is still read: fields after it may be remembered. */
export const fieldBytesMost = 65_536;
const fieldsMost = 128;

/** Only of short blocks, and of so many. */
const knownBlockBytes = 512;
const knownBlocks = 32;

export class HeaderDecoder<Made> {
  readonly #make: (fields: readonly Field[] | "too_long") => Made;
  /** The newest last. */
  readonly #table: Field[] = [];
  #tableBytes = 0;
  #tableLimit = tableBytesMost;
  /** By their bytes, as long as the table is what it was. */
  readonly #known = new Map<string, Made>();
  /** How often the table has changed. */
  #changes = 0;

  constructor(make: (fields: readonly Field[] | "too_long") => Made) {
    this.#make = make;
  }

  /** Every block has to come here, in order. Throws a `ConnectionError` when it cannot be read. */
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
      if (bytes <= fieldBytesMost && fields.length < fieldsMost) fields.push(field);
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
    if (limit > tableBytesMost) throw broken("the table would be larger than it may be");
    this.#tableLimit = limit;
    this.#shrinkTo(limit);
  }

  /** Whatever is done to the table begins here. */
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

  /** The byte that tells what comes; 0 at the end. */
  get first(): number {
    return this.#block[this.#at] ?? 0;
  }

  /** RFC 7541 5.1, in the last bits of a byte and as many after it as it takes. */
  integer(bits: number): number {
    const most = 2 ** bits - 1;
    let value = this.#byte() & most;
    if (value < most) return value;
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

// Header blocks as we write them: every field in full, so that the far end remembers none, and no
// block depends on another.

const nothing = Buffer.alloc(0);

/** Names and values are of ASCII, as gRPC has them. `before`: a block of others. */
export function headerBlock(fields: readonly Field[], before: Buffer = nothing): Buffer {
  // A byte says what comes, and then each text has its length before it.
  let text = "";
  for (const [name, value] of fields) {
    text += `\0${lengthOf(name)}${name}${lengthOf(value)}${value}`;
  }
  const block = Buffer.allocUnsafe(before.length + text.length);
  block.set(before);
  block.write(text, before.length, "latin1");
  return block;
}

/** RFC 7541 5.2, of a text that is not shortened: one character for each byte. */
function lengthOf({ length }: string): string {
  if (length < 127) return String.fromCharCode(length);
  const bytes = [127];
  let rest = length - 127;
  for (; rest >= 128; rest >>= 7) bytes.push((rest & 0x7f) | 0x80);
  return String.fromCharCode(...bytes, rest);
}
