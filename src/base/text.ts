// Decoding the files that people write. It needs nothing of Node.js, so the console uses it too.

/** The largest size of each kind of file, in bytes. docs/reference/limits.md states them. */
export const maxFileBytes = {
  token: 64 * 1024,
  policy: 128 * 1024,
  settings: 1024 * 1024,
  certificates: 4 * 1024 * 1024,
  bootstrap: 4 * 1024 * 1024,
  dotenv: 1024 * 1024,
  import: 32 * 1024 * 1024,
} as const;

/** Keys, values and collections in a JSON or YAML file, with aliases expanded. */
export const maxFileNodes = 2_000_000;

/** What is wrong with a file's content. The message never quotes it, and does not name the file. */
export class TextError extends Error {
  override readonly name = "TextError";
}

/** The content has a format that only a later release knows. */
export class UnknownFormatError extends TextError {}

/** UTF-8 or UTF-16, without a byte order mark and with line feeds. Throws `TextError`. */
export function decodeText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  const text = withLineFeeds(new TextDecoder(encoding).decode(bytes));
  // Without a mark, bytes that only resemble UTF-16 decode to replacement characters too.
  const isValid = encoding === "utf-8" ? isUtf8(bytes) : !text.includes("\ufffd");
  if (isValid) return text;
  const position = positionIn(text, text.indexOf("\ufffd"));
  throw new TextError(`it is not UTF-8 or UTF-16 at ${position}; save it as UTF-8`);
}

/** In pieces, because replacing millions of matches at a time takes gigabytes. */
function withLineFeeds(text: string): string {
  if (!text.includes("\r")) return text;
  return text.replace(/[^]{1,65536}\n?/g, (piece) => piece.split(/\r\n?/).join("\n"));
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
  const column = offset - text.slice(0, offset).lastIndexOf("\n");
  return `line ${1 + lineFeeds(text, 0, offset)}, column ${column}`;
}

/** The number of line feeds in `[start, end)`. */
export function lineFeeds(text: string, start: number, end: number): number {
  let count = 0;
  for (let at = start; at < end; at += 1) if (text[at] === "\n") count += 1;
  return count;
}

/** Counts matches, to check a limit before parsing. `pattern` is global and never matches "". */
export function matchCount(text: string, pattern: RegExp): number {
  let count = 0;
  while (pattern.test(text)) count += 1;
  return count;
}

/** A warning about a part of a file that the parser ignores or may misread. It quotes no value. */
export interface Note {
  /** A key, or a position. */
  readonly name: string;
  readonly detail: string;
}

/** Notes beyond this many are counted, since finding a position takes a pass over the file. */
const maxPositions = 20;

export function notesAt(
  text: string,
  found: readonly { offset: number; detail: string }[],
): Note[] {
  const notes = found
    .slice(0, maxPositions)
    .map(({ offset, detail }) => ({ name: positionIn(text, offset), detail }));
  const more = found.length - notes.length;
  return more === 0
    ? notes
    : [...notes, { name: "the file", detail: `it has ${more} more such places` }];
}

/** Lists the first names, and counts the others. */
export function someOf(names: readonly string[], max = 5): string {
  const more = names.length > max ? ` and ${names.length - max} more` : "";
  return names.slice(0, max).join(", ") + more;
}

/** Turns an operation's name, such as `WhoAmI`, into that of the client's method. */
export function uncapitalize<Name extends string>(name: Name): Uncapitalize<Name> {
  return (name.charAt(0).toLowerCase() + name.slice(1)) as Uncapitalize<Name>;
}
