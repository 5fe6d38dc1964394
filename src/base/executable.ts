// What differs when Holdfast runs from its single executable file instead of the npm package.
import { getRawAsset, isSea } from "node:sea";
import { assert } from "./assert.ts";
import { once } from "./once.ts";

/** The files of the package that the executable contains. */
export interface PackedFiles {
  /** Differs between any two builds that differ in a file. */
  readonly id: string;
  /** Relative to the package's folder. */
  readonly paths: readonly string[];
  readonly read: (path: string) => Buffer;
}

/** scripts/package.mjs writes it. `places` has the offset and the length of each file. */
interface Index {
  readonly id: string;
  readonly places: Readonly<Record<string, readonly [number, number]>>;
}

export const packedFiles = once((): PackedFiles => {
  const { id, places } = JSON.parse(Buffer.from(getRawAsset("index")).toString()) as Index;
  const contents = getRawAsset("contents");
  const read = (path: string): Buffer => {
    const place = places[path];
    assert(place !== undefined, "the executable contains the file");
    return Buffer.from(contents, ...place);
  };
  return { id, paths: Object.keys(places), read };
});

/**
 * Add these options to each `spawn` of `process.execPath` and to each `fork`. They make the
 * executable act as `node`, which takes options and then a file to run.
 *
 * A node needs V8 options that cannot be set after the start. The executable normally takes no
 * options, for the reason in scripts/package.mjs. Node.js repeats argv[0] in the place of the
 * script, and stops parsing there. If argv[0] is itself an option, parsing goes on. For example,
 * the arguments `--conditions=holdfast --no-memory-reducer main.js` run main.js with both options.
 * The first one has no effect, and scripts/executable-main.cjs recognizes it. The build fails on a
 * Node.js that parses differently.
 *
 * On Linux, `fork` then starts the running version, even if its file has been replaced or deleted.
 */
export const asNodeJs: { readonly argv0?: string; readonly execPath?: string } = isSea()
  ? {
      argv0: "--conditions=holdfast",
      execPath: process.platform === "linux" ? "/proc/self/exe" : process.execPath,
    }
  : {};
