// The one reader of files that people write: bounded, and the same text however an editor saved it.
// Secret values never pass through here; they stay byte for byte.
import { closeSync, openSync, readSync } from "node:fs";
import { decodeText, TextError } from "./text.ts";

export { decodeText, maxFileBytes, TextError } from "./text.ts";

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

/** The lines of a passphrase or key-share file: trimmed, and without the empty ones. */
export function linesIn(text: string): readonly string[] {
  const lines = text.split("\n").map((line) => line.trim());
  return lines.filter((line) => line !== "");
}
