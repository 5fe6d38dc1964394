// A CA bundle or a credential that a long-running process uses, and that another one may replace.
import { statSync } from "node:fs";
import { sharedMonotonicMs } from "./clock.ts";
import { maxFileBytes, readTextFile } from "./text-file.ts";

const intervalMs = 1_000;

/**
 * Returns a function for the latest result of `read`, which it calls at most once a second. `first`
 * is what the caller has read. The last result stays while `read` throws or returns undefined.
 */
export function follow<Value>(first: Value, read: () => Value | undefined): () => Value {
  let value = first;
  let readAtMs = sharedMonotonicMs();
  return () => {
    if (sharedMonotonicMs() < readAtMs + intervalMs) return value;
    readAtMs = sharedMonotonicMs();
    try {
      value = read() ?? value;
    } catch {
      // The file is being replaced.
    }
    return value;
  };
}

/** Undefined for an empty file, and for a pipe, which would block. */
export function textIfRegular(path: string): string | undefined {
  const text = statSync(path).isFile() ? readTextFile(path, maxFileBytes.certificates) : "";
  return text.trim() === "" ? undefined : text;
}

export function followFile<First extends string | undefined>(
  path: string | undefined,
  first: First,
): () => string | First {
  return path === undefined
    ? () => first
    : follow<string | First>(first, () => textIfRegular(path));
}
