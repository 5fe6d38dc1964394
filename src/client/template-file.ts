// Reads a template from a file, and writes the result to another.
import { isUtf8 } from "node:buffer";
import { statSync } from "node:fs";
import { decodeText, readFailure, TextError } from "../base/text-file.ts";
import { positionIn } from "../base/text.ts";
import { malformed, parseTemplate, ResolveError, type Template } from "../contract/references.ts";
import { stageFile, type StagedFile } from "../base/rendered-file.ts";
import type { FileSettings } from "../base/file-settings.ts";

export const maxTemplateBytes = 1024 * 1024;

/**
 * Other braces are literal text, so a misspelled reference would be copied into the result. Another
 * language's variable, as in `{{ holdfast }}` or `{{ holdfast.url }}`, is no attempt at one.
 */
const misspelled =
  /\{\{(?![ \t]*(?:holdfast|resolve:secretsmanager):)[-~\s]*(?i:holdfast(?:\s*:|\s+[\w."'])|resolve:\s*secretsmanager)/;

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
  const mistake = text.search(misspelled);
  if (mistake >= 0) {
    const expected = new ResolveError(
      "expected {{ holdfast:NAME#KEY }}, in lower case and with the colon",
    );
    throw malformed(`"${file}" at ${positionIn(text, mistake)}`, expected);
  }
  return parseTemplate(text, `"${file}"`);
}

export interface Rendering {
  readonly source: string;
  readonly destination: string;
  readonly settings: FileSettings;
}

/** Throws `ResolveError`, as its `commit` does. */
export function stageRendered(
  content: Buffer,
  { source, destination, settings }: Rendering,
): StagedFile {
  const explained = <Result>(action: () => Result): Result => {
    try {
      return action();
    } catch (error) {
      throw new ResolveError(`Cannot write "${destination}": ${readFailure(error)}`, {
        cause: error,
      });
    }
  };
  const staged = explained(() => {
    if (isSameFile(source, destination)) throw new TextError("it is the template");
    return stageFile(destination, content, settings);
  });
  return {
    ...staged,
    commit: () => {
      explained(staged.commit.bind(staged));
    },
  };
}

function isSameFile(one: string, other: string): boolean {
  const [first, second] = [one, other].map((path) => statSync(path, { throwIfNoEntry: false }));
  return first?.isFile() === true && first.ino === second?.ino && first.dev === second.dev;
}
