// The frame around every stored value: a version, and a checksum over key and value. LevelDB's own
// checks cannot be enabled from Node.js, so every read is verified here. The checksum covers the
// key, so that a row cannot appear under another key.
//
//   u8 version | u32 crc32(key ‖ payload) | payload
import { crc32 } from "node:zlib";
import { hex, shortLivedBytes, setU32, u32At } from "../../../base/bytes.ts";
import { CorruptionError } from "./corruption.ts";

const frameVersion = 1;
const headerLength = 5;

export function frame(key: Uint8Array, payload: Uint8Array): Uint8Array {
  const framed = shortLivedBytes(headerLength + payload.length);
  framed[0] = frameVersion;
  setU32(framed, 1, checksumOf(key, payload));
  framed.set(payload, headerLength);
  return framed;
}

/** The payload, or a `CorruptionError` that names the row. */
export function unframe(key: Uint8Array, framed: Uint8Array, what: string): Uint8Array {
  const damaged = (found: string): CorruptionError =>
    new CorruptionError(`${what}, key ${hex(key.subarray(0, 40))}`, found);
  if (framed.length < headerLength) throw damaged("a row is too short");
  if (framed[0] !== frameVersion) {
    throw damaged(`a row has the unknown format ${framed[0] ?? 0}`);
  }
  const payload = framed.subarray(headerLength);
  const stored = u32At(framed, 1);
  if (stored !== checksumOf(key, payload)) throw damaged("a row does not match its checksum");
  return payload;
}

export function checksumOf(first: Uint8Array, second: Uint8Array): number {
  // zlib resets the CRC when given a null pointer (Z_NULL), which an empty array can have.
  return second.length === 0 ? crc32(first) : crc32(second, crc32(first));
}
