// Loads the unseal key from a file that is private to the process's user (private-file.ts). Any
// other file is rejected, because its key may have leaked.
import { closeSync, constants, fstatSync, openSync, readSync, type Stats } from "node:fs";
import { privateFileFault } from "../../base/private-file.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";
import { errorCode } from "../../base/errors.ts";

const hexDigits = 2 * keyBytes;
/** Large enough for the hexadecimal digits in UTF-16, with surrounding white space. */
const maxFileBytes = 1024;

const byteOrderMarks = [
  [0xef, 0xbb, 0xbf],
  [0xff, 0xfe],
  [0xfe, 0xff],
];

/** The key file cannot be used. The message names the file, the fault and what to do about it. */
export class UnsealKeyFileError extends Error {
  override readonly name = "UnsealKeyFileError";
}

/**
 * Reads the key: 32 raw bytes, or 64 hexadecimal digits as any editor or shell saves them.
 *
 * Throws `UnsealKeyFileError` if the file is missing, not regular, not private, has several hard
 * links, or holds no key. A symbolic link is followed, and its target is checked.
 */
export function loadUnsealKeyFile(path: string): SecretKey {
  const file = openKeyFile(path);
  try {
    const fault = faultOf(fstatSync(file));
    if (fault !== undefined) throw refusal(path, fault);
    return readKey(path, file);
  } finally {
    closeSync(file);
  }
}

function openKeyFile(path: string): number {
  try {
    // Without O_NONBLOCK, a FIFO at this path would block the process forever.
    return openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch (cause) {
    const code = errorCode(cause) ?? "unknown error";
    if (code === "ENOENT") throw refusal(path, "there is no such file", cause);
    throw refusal(path, `it could not be opened (${code})`, cause);
  }
}

function faultOf(stats: Stats): string | undefined {
  if (!stats.isFile()) return "it is not a regular file";
  const fault = privateFileFault(stats);
  if (fault === "owner") {
    return "it is owned by another user; run this as its owner, or use a copy";
  }
  if (fault === "mode") {
    return `its mode is ${(stats.mode & 0o777).toString(8)}, which lets others use it; chmod it to 600, or mount it with mode 440`;
  }
  if (stats.nlink !== 1) {
    return `it has ${stats.nlink} hard links; remove the others, or use a copy`;
  }
  return undefined;
}

function readKey(path: string, file: number): SecretKey {
  const content = new Uint8Array(maxFileBytes + 1);
  const key = new Uint8Array(keyBytes);
  try {
    const length = readAll(file, content);
    if (length > maxFileBytes || !decodeKey(content.subarray(0, length), key)) {
      key.fill(0);
      throw refusal(path, "it contains neither 32 raw bytes nor 64 hexadecimal digits");
    }
    return SecretKey.take(key);
  } finally {
    content.fill(0);
  }
}

/** Decodes a key into `into`. False unless `content` is 32 raw bytes or 64 hexadecimal digits. */
export function decodeKey(content: Uint8Array, into: Uint8Array): boolean {
  if (content.length === keyBytes) {
    into.set(content);
    return true;
  }
  // Not through `decodeText`, because a string of the key could not be wiped.
  const isPadding = (byte: number): boolean => [0x00, 0x09, 0x0a, 0x0d, 0x20].includes(byte);
  const mark = byteOrderMarks.find((bytes) => bytes.every((byte, at) => content[at] === byte));
  const digits = content.subarray(mark?.length).filter((byte) => !isPadding(byte));
  const isKey = digits.length === hexDigits && decodeHex(digits, into);
  digits.fill(0);
  return isKey;
}

function readAll(file: number, into: Uint8Array): number {
  let length = 0;
  while (length < into.length) {
    const count = readSync(file, into, length, into.length - length, null);
    if (count === 0) break;
    length += count;
  }
  return length;
}

/** Avoids strings, which cannot be wiped. False if a byte is not a hexadecimal digit. */
function decodeHex(digits: Uint8Array, into: Uint8Array): boolean {
  for (let at = 0; at < into.length; at += 1) {
    const high = nibble(digits[2 * at] ?? 0);
    const low = nibble(digits[2 * at + 1] ?? 0);
    if (high === undefined || low === undefined) return false;
    into[at] = (high << 4) | low;
  }
  return true;
}

function nibble(digit: number): number | undefined {
  if (digit >= 0x30 && digit <= 0x39) return digit - 0x30;
  const lower = digit | 0x20;
  if (lower >= 0x61 && lower <= 0x66) return lower - 0x61 + 10;
  return undefined;
}

function refusal(path: string, fault: string, cause?: unknown): UnsealKeyFileError {
  return new UnsealKeyFileError(`Cannot use the unseal key file "${path}": ${fault}`, { cause });
}
