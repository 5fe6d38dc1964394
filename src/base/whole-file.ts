// Replaces a file atomically: a reader finds the old content or the new, never a part of either.
import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";

/** Who may read the file: its owner alone, or everybody on the machine. */
export type Readers = "owner" | "everybody";

export function writeWholeFile(path: string, content: string | Uint8Array, readers: Readers): void {
  replace(path, content, readers, "cached");
}

/** As `writeWholeFile`, and the new content survives a power failure once this returns. */
export function writeDurableFile(
  path: string,
  content: string | Uint8Array,
  readers: Readers,
): void {
  replace(path, content, readers, "synced");
  sync(dirname(path));
}

function replace(
  path: string,
  content: string | Uint8Array,
  readers: Readers,
  how: "cached" | "synced",
): void {
  const unfinished = `${path}.${process.pid}.new`;
  // A file or a link that is already there would keep its permissions.
  rmSync(unfinished, { force: true });
  try {
    writeFileSync(unfinished, content, { mode: readers === "owner" ? 0o600 : 0o644, flag: "wx" });
    if (how === "synced") sync(unfinished);
    renameSync(unfinished, path);
  } catch (error) {
    rmSync(unfinished, { force: true });
    throw error;
  }
}

export function sync(path: string): void {
  const descriptor = openSync(path, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

export async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, "r");
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}
