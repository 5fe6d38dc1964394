// Backups in a directory. A file is written as NAME.partial, synced, and then renamed.
import { createReadStream } from "node:fs";
import { mkdir, open, readdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { BackupStore } from "./backup-store.ts";

const partialSuffix = ".partial";

export function directoryStore(directory: string, signal?: AbortSignal): BackupStore {
  const locationOf = (name: string): string => join(directory, name);
  const remove = (name: string): Promise<void> => rm(locationOf(name), { force: true });
  return {
    locationOf,
    write: async (name, pieces) => {
      await mkdir(directory, { recursive: true, mode: 0o700 });
      const partial = locationOf(name + partialSuffix);
      try {
        await using file = await open(partial, "wx", 0o600);
        await writeFile(file, pieces, { signal });
        await file.sync();
        await rename(partial, locationOf(name));
      } finally {
        await rm(partial, { force: true });
      }
      await using folder = await open(directory, "r");
      await folder.sync();
    },
    read: (name) => createReadStream(locationOf(name), { signal }),
    list: () => readdir(directory),
    remove,
    removeUnfinished: async (isOwn) => {
      const partials = (await readdir(directory)).filter((name) => name.endsWith(partialSuffix));
      for (const name of partials) {
        if (isOwn(name.slice(0, -partialSuffix.length))) await remove(name);
      }
    },
  };
}
