// Decoding the files that people write. It needs nothing of Node.js, so the console uses it too.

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

function isUtf8(bytes: Uint8Array): boolean {
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    return true;
  } catch {
    return false;
  }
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
