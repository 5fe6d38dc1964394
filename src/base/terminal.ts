// The one way in which the command line prints. Text that users wrote can neither steer a terminal
// nor reorder a line, and a reader that closes the pipe early causes no error.

/** Control characters but the line feed; line separators; bidirectional controls. */
const unsafe = /[^\P{Cc}\n]|[\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
/** Tokens of users, sessions, nodes and regions, and JWTs. */
const credential = /\b(hf[tsjr]_|eyJ)[\w.-]{20,}/g;

/** With unsafe characters shown as escapes. JSON stays valid and means the same. */
export function printable(text: string): string {
  return text.replace(unsafe, (character) => {
    const code = character.charCodeAt(0).toString(16);
    // JSON never holds the first 32 unescaped, and has only the long form for the others.
    return character < " " ? `\\x${code.padStart(2, "0")}` : `\\u${code.padStart(4, "0")}`;
  });
}

/** The same for a part of one line, which must not be able to start another. */
export function oneLine(text: string): string {
  return printable(text).replaceAll("\n", "\\x0a");
}

/** For an error that quotes an argument or a setting: a token may have been typed in its place. */
export function withoutCredentials(text: string): string {
  return text.replace(credential, "$1[redacted]");
}

/** Writes to standard output. Resolves once it is written, or the reader has closed the pipe. */
export function printOut(text: string): Promise<"written" | "closed"> {
  return write(process.stdout, printable(text));
}

/** Writes a value that was asked for as such to standard output, byte for byte. */
export function printValue(value: Uint8Array | string): Promise<"written" | "closed"> {
  return write(process.stdout, value);
}

/** Writes to standard error, where a failure has nowhere to be reported. */
export function printErr(text: string): void {
  write(process.stderr, printable(text)).catch(() => undefined);
}

/** A failed write is also emitted as an event, which would end the process with a stack trace. */
function ignore(): void {
  return undefined;
}

function write(
  stream: NodeJS.WriteStream,
  content: Uint8Array | string,
): Promise<"written" | "closed"> {
  if (!stream.listeners("error").includes(ignore)) stream.on("error", ignore);
  return new Promise((resolve, reject) => {
    stream.write(content, (error?: NodeJS.ErrnoException | null) => {
      if (error === undefined || error === null) resolve("written");
      else if (error.code === "EPIPE" || error.code === "ERR_STREAM_DESTROYED") resolve("closed");
      else reject(error);
    });
  });
}
