// What a scan reads: files, folders and standard input.
import { createReadStream, readdirSync, statSync } from "node:fs";
import { basename, isAbsolute, relative } from "node:path";
import { createInterface } from "node:readline";
import { printErr } from "../../base/terminal.ts";
import { readFailure, TextError } from "../../base/text-file.ts";
import type { Gap } from "../../features/scan/shared/load-values.ts";
import type { Chunks } from "./byte-source.ts";

export interface Input {
  readonly name: string;
  readonly commit?: string | undefined;
  readonly chunks: Chunks;
}

export type Exclusion = (path: string) => boolean;

/** A pattern matches whole components anywhere in a path. Only `*` is special. */
export function exclusionOf(patterns: readonly string[]): Exclusion {
  const forms = patterns.map((pattern) => {
    const literal = pattern.replace(/^\.?\/|\/$/g, "").replace(/[^\w*]/g, "\\$&");
    return new RegExp(`(^|/)${literal.replace(/\*+/g, "[^/]*")}(/|$)`);
  });
  return (path) => forms.some((form) => form.test(path));
}

export function* pathInputs(
  paths: readonly string[],
  isExcluded: Exclusion,
): Generator<Input | Gap> {
  for (const path of paths) {
    if (path === "-") yield { name: "(standard input)", chunks: standardInput() };
    else yield* walk(Buffer.from(path), below(path, isExcluded));
  }
}

/** The folders in an absolute path, or in one that leads up, are not what a pattern means. */
function below(path: string, isExcluded: Exclusion): Exclusion {
  if (!isAbsolute(path) && !path.startsWith("../")) return isExcluded;
  return (name) => isExcluded(statSync(path).isDirectory() ? relative(path, name) : basename(name));
}

/** Paths are bytes, because a file's name need not be UTF-8. */
function* walk(path: Buffer, isExcluded: Exclusion): Generator<Input | Gap> {
  const name = nameOf(path);
  try {
    if (isExcluded(name)) yield { kind: "skipped", name, reason: "excluded" };
    else if (name.endsWith(".git/objects")) {
      yield { kind: "skipped", name, reason: "needs --history" };
    } else if (statSync(path).isDirectory()) yield* walkFolder(path, isExcluded);
    else yield { name, chunks: createReadStream(path, { highWaterMark: 256 * 1024 }) };
  } catch (error) {
    yield { kind: "failed", name, reason: readFailure(error) };
  }
}

function* walkFolder(folder: Buffer, isExcluded: Exclusion): Generator<Input | Gap> {
  const parent = folder.toString("latin1").replace(/\/?$/, "/");
  for (const entry of readdirSync(folder, { encoding: "latin1", withFileTypes: true })) {
    const path = Buffer.from(parent + entry.name, "latin1");
    if (entry.isFile() || entry.isDirectory()) yield* walk(path, isExcluded);
    else yield { kind: "skipped", name: nameOf(path), reason: "symbolic link or special file" };
  }
}

function nameOf(path: Buffer): string {
  return path.toString().replace(/^\.\/(?=.)/, "");
}

async function* standardInput(): AsyncGenerator<Buffer> {
  let isEmpty = true;
  for await (const chunk of process.stdin.isTTY ? pasted() : process.stdin) {
    isEmpty = false;
    yield chunk as Buffer;
  }
  // Most likely the command before the pipe has failed.
  if (isEmpty) throw new TextError("empty");
}

/** Without echo. It reads past the first line, or the shell would run the rest of a pasted key. */
async function* pasted(): AsyncGenerator<Buffer> {
  const lines = createInterface({ input: process.stdin, terminal: true, historySize: 0 });
  lines.on("SIGINT", () => process.exit(130));
  printErr("Paste the text, then press Enter and Ctrl-D. It is not shown.\n");
  for await (const line of lines) yield Buffer.from(`${line}\n`);
}
