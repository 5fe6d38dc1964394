// The one reader of files that people write: bounded, and the same text however an editor saved it.
// Secret values never pass through here; they stay byte for byte.
import { isUtf8 } from "node:buffer";
import { closeSync, openSync, readSync } from "node:fs";

/** The largest size of each kind of file, in bytes. docs/limits.md states them. */
export const maxFileBytes = {
  token: 64 * 1024,
  policy: 128 * 1024,
  settings: 1024 * 1024,
  certificates: 4 * 1024 * 1024,
  bootstrap: 4 * 1024 * 1024,
  dotenv: 1024 * 1024,
} as const;

/** What is wrong with a file's content. The message never quotes it, and does not name the file. */
export class TextError extends Error {
  override readonly name = "TextError";
}

/** Reads a path or an open descriptor, a pipe's too. Throws `TextError` and the system's errors. */
export function readTextFile(file: string | number, maxBytes: number): string {
  const descriptor = typeof file === "number" ? file : openSync(file, "r");
  try {
    // Pages that are not read into are never touched.
    const bytes = Buffer.allocUnsafeSlow(maxBytes + 1);
    for (let length = 0; length <= maxBytes;) {
      const read = readSync(descriptor, bytes, length, bytes.length - length, null);
      if (read === 0) return decodeText(bytes.subarray(0, length));
      length += read;
    }
    throw new TextError(`it is longer than ${maxBytes} bytes`);
  } finally {
    if (descriptor !== file) closeSync(descriptor);
  }
}

/** Why `readTextFile` failed, for the end of an error message. */
export function readFailure(error: unknown): string {
  if (error instanceof TextError) return error.message;
  return error instanceof Error && "code" in error ? String(error.code) : "unreadable";
}

/** UTF-8 or UTF-16, without a byte order mark and with line feeds. Throws `TextError`. */
export function decodeText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  const text = new TextDecoder(encoding).decode(bytes).replace(/\r\n?/g, "\n");
  // Without a mark, bytes that only resemble UTF-16 decode to replacement characters too.
  const isValid = encoding === "utf-8" ? isUtf8(bytes) : !text.includes("\ufffd");
  if (isValid) return text;
  const position = positionIn(text, text.indexOf("\ufffd"));
  throw new TextError(`it is not UTF-8 or UTF-16 at ${position}; save it as UTF-8`);
}

/** Without a mark, UTF-16 shows by the zero byte of its first character, which is ASCII. */
function encodingOf([first, second]: Uint8Array): string {
  if (second === 0 || (first === 0xff && second === 0xfe)) return "utf-16le";
  return first === 0 || (first === 0xfe && second === 0xff) ? "utf-16be" : "utf-8";
}

/** Such as `line 3, column 7`, both from 1. */
export function positionIn(text: string, offset: number): string {
  const lines = text.slice(0, offset).split("\n");
  return `line ${lines.length}, column ${(lines.at(-1) ?? "").length + 1}`;
}

/** The lines of a passphrase or key-share file: trimmed, and without the empty ones. */
export function linesIn(text: string): readonly string[] {
  const lines = text.split("\n").map((line) => line.trim());
  return lines.filter((line) => line !== "");
}
