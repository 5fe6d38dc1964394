// The primitives of LevelDB's file formats: varints, length-prefixed slices, and CRC-32C
// (Castagnoli; RFC 3720 B.4), which node:zlib lacks.

/** The input is truncated or otherwise does not follow LevelDB's format. */
export class UnexpectedEndError extends Error {
  override readonly name = "UnexpectedEndError";
}

/** LevelDB ends each key in a table with 8 bytes: the type, then the sequence number. */
export const suffixLength = 8;

export class ByteReader {
  readonly #bytes: Uint8Array;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#offset >= this.#bytes.length;
  }

  varint(): number {
    let value = 0;
    for (let factor = 1; factor <= 2 ** 49; factor *= 128) {
      const byte = this.#bytes[this.#offset];
      if (byte === undefined) break;
      this.#offset += 1;
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
    throw new UnexpectedEndError("Cannot read a varint: it is truncated");
  }

  slice(length: number): Uint8Array {
    const end = this.#offset + length;
    if (end > this.#bytes.length) throw new UnexpectedEndError("Unexpected end of data");
    const slice = this.#bytes.subarray(this.#offset, end);
    this.#offset = end;
    return slice;
  }

  /** Reads a slice that is prefixed with its length as a varint. */
  prefixed(): Uint8Array {
    return this.slice(this.varint());
  }
}

const polynomial = 0x82f63b78;

/** Slicing-by-8: table n gives the CRC contribution of a byte that n more bytes follow. */
const tables = new Int32Array(8 * 256);
for (let byte = 0; byte < 256; byte += 1) {
  let remainder = byte;
  for (let bit = 0; bit < 8; bit += 1) {
    remainder = (remainder & 1) === 0 ? remainder >>> 1 : (remainder >>> 1) ^ polynomial;
  }
  tables[byte] = remainder;
}
for (let place = 256; place < tables.length; place += 1) {
  const before = tables[place - 256] ?? 0;
  tables[place] = (before >>> 8) ^ (tables[before & 0xff] ?? 0);
}

function entry(row: number, index: number): number {
  return tables[row * 256 + (index & 0xff)] ?? 0;
}

/** Processes eight bytes per iteration, because startup checksums all of a node's data. */
function crc32c(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let crc = ~0;
  let place = 0;
  for (; place + 8 <= bytes.length; place += 8) {
    const low = view.getInt32(place, true) ^ crc;
    const high = view.getInt32(place + 4, true);
    crc =
      entry(7, low) ^
      entry(6, low >>> 8) ^
      entry(5, low >>> 16) ^
      entry(4, low >>> 24) ^
      entry(3, high) ^
      entry(2, high >>> 8) ^
      entry(1, high >>> 16) ^
      entry(0, high >>> 24);
  }
  for (; place < bytes.length; place += 1) {
    crc = (crc >>> 8) ^ entry(0, crc ^ (bytes[place] ?? 0));
  }
  return ~crc;
}

/** The CRC as LevelDB stores it: rotated and offset, since checksummed data may contain CRCs. */
export function maskedCrc32c(bytes: Uint8Array): number {
  const crc = crc32c(bytes);
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}
