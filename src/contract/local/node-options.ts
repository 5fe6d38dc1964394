// The options and variables that a node runs with. They cannot be set from inside the process.
import { readFileSync } from "node:fs";
import { memoryPlan, memorySetting } from "../../base/memory-plan.ts";

/** These variables take effect only if they are set when the node's process starts. */
export const nodeVariables = {
  // LevelDB's syncs share these threads with DNS lookups and key derivation, so four are too few.
  UV_THREADPOOL_SIZE: "16",
  // By default, glibc gives each of those threads an arena of its own, and keeps large freed blocks
  // in it. Other C libraries ignore these two variables.
  MALLOC_ARENA_MAX: "1",
  MALLOC_MMAP_THRESHOLD_: "65536",
} as const;

export function nodeOptionsFor(configFile: string): readonly string[] {
  const { least, most } = memorySetting;
  const setting = Number(/"memoryMiB"\s*:\s*(\d+)/.exec(looseText(configFile))?.[1]);
  const plan = memoryPlan(setting >= least && setting <= most ? setting : undefined);
  return [
    // Prototype pollution goes through `__proto__`, which we never read. With `throw`, Node.js
    // itself would crash on a header of that name.
    "--disable-proto=delete",
    // Nearly all of a request's objects die with it, so a larger young generation copies less.
    `--max-semi-space-size=${plan.semiSpaceMiB}`,
    // The executable sets a minimum for its commands. This restores V8's own.
    "--min-semi-space-size=0",
    // A parallel scavenge waits for its slowest helper: ten times as long on busy CPUs.
    "--no-parallel-scavenge",
    // After a burst, V8 may conclude that a request's objects are long-lived, and from then on it
    // allocates them in the old generation. A read then takes about a tenth more CPU time.
    "--no-allocation-site-pretenuring",
    // V8 may give an idle heap less headroom than the size of the young generation, and then runs
    // full collections repeatedly under load.
    `--heap-growing-percent=${plan.heapGrowthPercent}`,
    // After a few quiet seconds V8 would discard compiled code, which the next burst needs.
    "--no-memory-reducer",
  ];
}

/**
 * A configuration file as text to search for one setting, in UTF-8 or UTF-16. Empty if it cannot be
 * read: the node itself parses the file and reports what is wrong with it.
 */
export function looseText(configFile: string): string {
  try {
    return readFileSync(configFile, "latin1").replaceAll("\0", "");
  } catch {
    return "";
  }
}
