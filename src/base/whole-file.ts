// Replaces a file atomically: a reader finds the old content or the new, never a part of either.
import { closeSync, fsyncSync, openSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

/** Who may read the file: its owner alone, or everybody on the machine. */
export type Readers = "owner" | "everybody";

export function writeWholeFile(path: string, content: string | Uint8Array, readers: Readers): void {
  renameSync(writeBeside(path, content, readers), path);
}

/** As `writeWholeFile`, and the new content survives a power failure once this returns. */
export function writeDurableFile(
  path: string,
  content: string | Uint8Array,
  readers: Readers,
): void {
  const unfinished = writeBeside(path, content, readers);
  sync(unfinished);
  renameSync(unfinished, path);
  sync(dirname(path));
}

function writeBeside(path: string, content: string | Uint8Array, readers: Readers): string {
  const unfinished = `${path}.${process.pid}.new`;
  writeFileSync(unfinished, content, { mode: readers === "owner" ? 0o600 : 0o644 });
  return unfinished;
}

function sync(path: string): void {
  const descriptor = openSync(path, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
