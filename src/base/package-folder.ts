// Locates the installed package, so that the files that ship with the code (proto/, package.json)
// are found from the sources, from a bundle, and from the executable.
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { isSea } from "node:sea";
import { assert } from "./assert.ts";
import { packedFiles } from "./executable.ts";
import { unpack, unpackParents } from "./unpack.ts";

/** The path of the single executable file, in every process that runs from it. */
export function runningExecutable(): string | undefined {
  return isSea() ? process.execPath : undefined;
}

/** Whether this code was loaded from within the executable, and not from an unpacked folder. */
function isPacked(): boolean {
  return import.meta.dirname.startsWith(`${process.execPath}/`);
}

/**
 * The nearest folder above this file that has a package.json. In the executable's command, the
 * first call unpacks the package, so a client command must not call it. Throws `UnpackError`.
 */
export function packageFolder(): string {
  if (isPacked()) return (unpacked ??= unpackAndKeep());
  let folder = import.meta.dirname;
  while (!existsSync(join(folder, "package.json"))) {
    const parent = dirname(folder);
    assert(parent !== folder, "the code lies in a package");
    folder = parent;
  }
  return folder;
}

let unpacked: string | undefined;

/**
 * A node runs for months, and loads a driver or the console only when it needs them. So its parent
 * unpacks again every hour, which marks the folder as used and undoes a clean-up of /tmp.
 */
function unpackAndKeep(): string {
  const files = packedFiles();
  const folder = unpack(files, unpackParents(process.env));
  // oxlint-disable-next-line holdfast/no-own-loop -- this process is not a node, and has no jobs
  setInterval(() => {
    try {
      unpack(files, [dirname(dirname(folder))]);
    } catch {
      // A full disk must not stop the node, whose files are most likely still there.
    }
  }, 3_600_000).unref();
  return folder;
}

let version: string | undefined;

/** Read once, so that it stays that of the running code when the package is replaced. */
export function packageVersion(): string {
  version ??= (JSON.parse(readManifest().toString()) as { version: string }).version;
  return version;
}

function readManifest(): Buffer {
  if (isPacked()) return packedFiles().read("package.json");
  return readFileSync(join(packageFolder(), "package.json"));
}

/**
 * The file of a program that runs as a process or a worker, by its path in src/ without an
 * extension. Pass a literal: the build finds these calls and bundles what they name.
 */
export function compiledProgram(place: string): string {
  // The executable runs the programs of the command line without unpacking them.
  const folder = isPacked() && place.startsWith("cli/") ? process.execPath : packageFolder();
  return join(folder, "dist/bundled", `${place}.js`);
}
