// A CA bundle or a token that a long-running process uses, and that another process may replace.
import { statSync } from "node:fs";
import { sharedMonotonicMs } from "./clock.ts";
import { maxFileBytes, readTextFile } from "./text-file.ts";

const intervalMs = 1_000;

/**
 * Returns a function for the file's text, which reads it at most once a second. `first` is what the
 * caller has read. The last text stays while the file is empty, missing or not a regular one.
 */
export function followFile<First extends string | undefined>(
  path: string | undefined,
  first: First,
): () => string | First {
  let text: string | First = first;
  let readAtMs = sharedMonotonicMs();
  return () => {
    if (path === undefined || sharedMonotonicMs() < readAtMs + intervalMs) return text;
    readAtMs = sharedMonotonicMs();
    try {
      const found = statSync(path).isFile() ? readTextFile(path, maxFileBytes.certificates) : "";
      if (found.trim() !== "") text = found;
    } catch {
      // It is being replaced.
    }
    return text;
  };
}
