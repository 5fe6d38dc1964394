// A folder for data under construction: gone when it is not wanted any more, however that comes.
import { mkdirSync, mkdtempSync, readdirSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { restoringPrefix } from "../../storage/backups/restored-data.ts";

export interface ScratchFolder extends Disposable {
  readonly path: string;
}

/** In `parent`, under a name that begins with `prefix`. */
export function scratchFolder(parent: string, prefix: string): ScratchFolder {
  const path = mkdtempSync(join(resolve(parent), prefix));
  const remove = (): void => {
    rmSync(path, { recursive: true, force: true });
  };
  const removeAndEnd = (signal: NodeJS.Signals): void => {
    remove();
    process.off(signal, removeAndEnd);
    process.kill(process.pid, signal);
  };
  process.on("SIGINT", removeAndEnd);
  process.on("SIGTERM", removeAndEnd);
  return {
    path,
    [Symbol.dispose]: () => {
      process.off("SIGINT", removeAndEnd);
      process.off("SIGTERM", removeAndEnd);
      remove();
    },
  };
}

/**
 * Inside a data directory, which may be a mount point: only there is a rename certain to work.
 * Removes what a killed restore has left. Directories that it creates go again if they stay empty.
 */
export function scratchInside(directory: string): ScratchFolder {
  const absolute = resolve(directory);
  const firstCreated = mkdirSync(absolute, { recursive: true, mode: 0o700 });
  for (const name of readdirSync(absolute).filter((each) => each.startsWith(restoringPrefix))) {
    rmSync(join(absolute, name), { recursive: true, force: true });
  }
  const scratch = scratchFolder(absolute, restoringPrefix);
  return {
    path: scratch.path,
    [Symbol.dispose]: () => {
      scratch[Symbol.dispose]();
      if (firstCreated === undefined) return;
      for (let at = absolute; at.startsWith(firstCreated); at = dirname(at)) {
        if (readdirSync(at).length === 0) rmdirSync(at);
      }
    },
  };
}
