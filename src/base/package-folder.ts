// Locates the installed package, so that the files that ship with the code (proto/, package.json)
// are found from the sources, from a bundle, and from the executable.
//
// A node that runs from the executable needs the unpacked folder only while it starts, because
// anyone may clean a cache or /tmp. What it needs later, it must read with `readPackageFile`.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { isSea } from "node:sea";
// oxlint-disable-next-line holdfast/layers -- The manifest belongs to no layer.
import manifest from "../../package.json" with { type: "json" };
import { assert } from "./assert.ts";
import { packedFiles } from "./executable.ts";
import { once } from "./once.ts";
import { unpack, unpackParents } from "./unpack.ts";

/** The path of the single executable file, in every process that runs from it. */
export function runningExecutable(): string | undefined {
  return isSea() ? process.execPath : undefined;
}

/**
 * The nearest folder above this file that has a package.json. In the executable's command, the
 * first call unpacks the package, so a client command must not call it. Throws `UnpackError`.
 */
export const packageFolder = once((): string => {
  const isPacked = import.meta.dirname.startsWith(`${process.execPath}/`);
  if (isPacked) return unpack(packedFiles(), unpackParents(process.env));
  let folder = import.meta.dirname;
  while (!existsSync(join(folder, "package.json"))) {
    const parent = dirname(folder);
    assert(parent !== folder, "the code lies in a package");
    folder = parent;
  }
  return folder;
});

/** `path` is relative to the package's folder. The result must not be changed. */
export function readPackageFile(path: string): Buffer {
  return isSea() ? packedFiles().read(path) : readFileSync(join(packageFolder(), path));
}

/** Returns the paths of what a folder of the package contains, relative to that folder. */
export function listPackageFiles(folder: string): readonly string[] {
  if (!isSea()) {
    return readdirSync(join(packageFolder(), folder), { recursive: true, encoding: "utf8" });
  }
  const paths = packedFiles().paths.filter((path) => path.startsWith(`${folder}/`));
  return paths.map((path) => path.slice(folder.length + 1));
}

/** It is bundled, so that it stays that of the running code when the package is replaced. */
export function packageVersion(): string {
  return manifest.version;
}

/**
 * The file of a program that runs as a process, by its path in src/ without an extension. Pass a
 * literal: the build finds these calls and bundles what they name.
 */
export function compiledProgram(place: string): string {
  // Only the programs in node/ load native libraries. The executable runs the others from within
  // itself, and scripts/executable-main.cjs recognizes them by this prefix, which no file can have.
  if (isSea() && !place.startsWith("node/")) return `/dev/null/${place}`;
  return join(packageFolder(), "dist/bundled", `${place}.js`);
}

/** The code of a node's worker thread, which may import only Node.js's modules. Pass a literal. */
export function compiledWorker(place: string): string {
  return readPackageFile(`dist/bundled/chunks/node/${place.replaceAll("/", ".")}.cjs`).toString();
}
