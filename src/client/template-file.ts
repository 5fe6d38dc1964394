// Reads a template from a file, and writes the result to another.
import { isUtf8 } from "node:buffer";
import { readFileSync, realpathSync, statSync, type Stats } from "node:fs";
import { decodeText, readFailure } from "../base/text-file.ts";
import { writeDurableFile } from "../base/whole-file.ts";
import { parseTemplate, ResolveError, type Template } from "./references.ts";

export const maxTemplateBytes = 1024 * 1024;

/** UTF-8 stays byte for byte, line endings included. UTF-16 is converted. Throws `ResolveError`. */
export function templateIn(bytes: Uint8Array, file: string): Template {
  let text: string;
  try {
    text = isUtf8(bytes) && !bytes.includes(0) ? Buffer.from(bytes).toString() : decodeText(bytes);
  } catch (error) {
    throw new ResolveError(`Cannot use the template "${file}": ${readFailure(error)}`, {
      cause: error,
    });
  }
  return parseTemplate(text, `"${file}"`);
}

/**
 * Replaces the file, or the target of the link, atomically and with mode 0600. A file that already
 * has the content and the mode is not touched. Throws `ResolveError`.
 */
export function writeRendered(
  content: Buffer,
  { source, destination }: { readonly source: string; readonly destination: string },
): "changed" | "unchanged" {
  const failure = (reason: string): ResolveError =>
    new ResolveError(`Cannot write "${destination}": ${reason}`);
  try {
    const old = statSync(destination, { throwIfNoEntry: false });
    if (old === undefined) {
      writeDurableFile(destination, content, "owner");
      return "changed";
    }
    if (!old.isFile()) throw failure("it is not a regular file");
    if (isFile(source, old)) throw failure("it is the template");
    const isPrivate = (old.mode & 0o777) === 0o600;
    if (isPrivate && old.size === content.length && readFileSync(destination).equals(content)) {
      return "unchanged";
    }
    writeDurableFile(realpathSync(destination), content, "owner");
    return "changed";
  } catch (error) {
    throw error instanceof ResolveError ? error : failure(readFailure(error));
  }
}

function isFile(path: string, { ino, dev }: Stats): boolean {
  const found = statSync(path, { throwIfNoEntry: false });
  return found?.ino === ino && found.dev === dev;
}
