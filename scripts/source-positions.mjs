// Maps a stack trace from dist/ back to the sources. Node's `--enable-source-maps` does that for
// every error, expected ones too, which takes a quarter of the unit tests' CPU time.
import { existsSync, readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { dirname, join, relative, resolve } from "node:path";

/**
 * A frame without a source map is left as it is.
 *
 * @param {string} stack
 */
export function withSourcePositions(stack) {
  return stack.replaceAll(
    /(?<![^\s()])(?:file:\/\/)?([^\s()]+\.js):(\d+):(\d+)/g,
    (frame, file, line, column) => positionOf(resolve(file), Number(line), Number(column)) ?? frame,
  );
}

/** @param {string} file @param {number} line @param {number} column */
function positionOf(file, line, column) {
  if (!existsSync(`${file}.map`)) return undefined;
  const map = JSON.parse(readFileSync(`${file}.map`, "utf8"));
  const entry = new SourceMap(map).findEntry(line - 1, column - 1);
  if (!("originalSource" in entry)) return undefined;
  const source = relative(".", join(dirname(file), map.sourceRoot ?? "", entry.originalSource));
  return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
}
