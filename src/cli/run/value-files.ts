// The files of `holdfast run --file`. Each run has a private folder whose name identifies its
// process, so that a later run can remove what a killed one left.
import { createHash } from "node:crypto";
import { lstatSync, mkdtempSync, readdirSync, readlinkSync, rmSync } from "node:fs";
import { hostname } from "node:os";
import { join, resolve } from "node:path";
import { readFailure } from "../../base/text-file.ts";
import { writeWholeFile } from "../../base/whole-file.ts";
import { attempt } from "../core/attempt.ts";
import { CommandFailure } from "../core/errors.ts";
import { scratchFolder } from "../local/editor.ts";
import type { Variables } from "./environment.ts";

/** Hosts and containers may share a folder, but a process ID has a meaning in only one of them. */
const scope = [hostname(), attempt(() => readlinkSync("/proc/self/ns/pid"))].join();
const prefix = `holdfast-run-${createHash("sha256").update(scope).digest("hex").slice(0, 16)}-`;

export class ValueFiles {
  #folder = "";

  /** Moves the named variables' values, which are in base64, to files. Throws `CommandFailure`. */
  write(names: readonly string[], environment: Variables): Variables {
    const paths = names.map((name) => {
      try {
        // The system may have cleared its temporary files during a long run.
        if (!isOwnFolder(this.#folder)) {
          this.#folder = mkdtempSync(resolve(scratchFolder(), `${prefix}${process.pid}-`));
        }
        const path = join(this.#folder, name);
        writeWholeFile(path, Buffer.from(environment[name] ?? "", "base64"), "owner");
        return [name, path] as const;
      } catch (error) {
        const message = `Cannot write the file for ${name}: ${readFailure(error)}`;
        throw new CommandFailure("command_failed", message, "Set TMPDIR to a writable directory.");
      }
    });
    return { ...environment, ...Object.fromEntries(paths) };
  }

  readonly remove = (): void => {
    removeIfOwn(this.#folder);
  };
}

/** A run calls this before it writes, so a folder with its own process ID is a dead run's. */
export function removeAbandonedFiles(): void {
  const parent = scratchFolder();
  const pattern = new RegExp(`^${prefix}(\\d+)-`);
  for (const name of attempt(() => readdirSync(parent)) ?? []) {
    const pid = Number(pattern.exec(name)?.[1]);
    if (pid === process.pid || (pid > 0 && hasEnded(pid))) removeIfOwn(join(parent, name));
  }
}

function hasEnded(pid: number): boolean {
  try {
    return !process.kill(pid, 0);
  } catch (error) {
    return readFailure(error) === "ESRCH";
  }
}

/** A link to a folder does not count. */
function isOwnFolder(path: string): boolean {
  const found = attempt(() => lstatSync(path));
  return found?.isDirectory() === true && found.uid === (process.geteuid?.() ?? found.uid);
}

function removeIfOwn(folder: string): void {
  attempt(() => {
    if (isOwnFolder(folder)) rmSync(folder, { recursive: true, force: true });
  });
}
