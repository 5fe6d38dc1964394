// Plants bugs, one at a time, in a copy of the sources, and lets the simulator loose on it. The
// program that ships has no switch for them.
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { packageFolder } from "../../src/base/package-folder.ts";
import { siteSeeds } from "./node-swarm.ts";
import { plantedBugs, type PlantedBug, type PlantedEdit } from "./planted-bugs.ts";
import { findingSeeds } from "./planted-seeds.ts";
import { runFleet, type FleetSummary } from "./simulation-fleet.ts";

const projectRoot = packageFolder();

export interface Hunted {
  readonly bug: PlantedBug;
  /** Nothing was found in all the seeds. */
  readonly seed: number | undefined;
  readonly seeds: number;
  readonly event: number;
  readonly finding: string;
}

/** Hunts for one bug, or for `all`. The exit code says whether each was found. */
export async function plantAndHunt(name: string, seeds: number): Promise<number> {
  const wanted = plantedBugs.filter((bug) => name === "all" || bug.name === name);
  if (wanted.length === 0) {
    console.error(`There is no planted bug "${name}". There are:`);
    for (const bug of plantedBugs) console.error(`  ${bug.name}`);
    return 2;
  }
  let escaped = 0;
  for (const bug of wanted) {
    const hunted = await hunt(bug, seeds);
    if (hunted.seed === undefined) escaped += 1;
    console.log(describeHunt(hunted));
  }
  console.log(`${String(wanted.length - escaped)} of ${String(wanted.length)} planted bugs found`);
  return escaped === 0 ? 0 : 1;
}

/** First in the seed that once found it; if that one does not any more, in all from 1 on. */
export async function hunt(bug: PlantedBug, seeds: number): Promise<Hunted> {
  const folder = plant(bug);
  const play = async (firstSeed: number, count: number): Promise<Omit<Hunted, "bug">> =>
    firstOf(
      await runFleet({
        budget: { firstSeed, seeds: count, hours: Infinity, seedMs: 600_000 },
        workers: Math.min(2, count),
        stopAt: "first failure",
        workerFile: join(folder, "test/simulation/simulate-worker.ts"),
      }),
    );
  try {
    const known = findingSeeds[bug.name];
    const again = known === undefined ? undefined : await play(known, 1);
    const first = (known ?? 0) > siteSeeds ? siteSeeds + 1 : 1;
    const found = again?.seed === undefined ? await play(first, seeds) : again;
    if (found.seed !== undefined) await requireSound(found.seed);
    return { bug, ...found };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** A seed that fails without the bug has not found it. */
async function requireSound(seed: number): Promise<void> {
  const budget = { firstSeed: seed, seeds: 1, hours: Infinity, seedMs: 600_000 };
  const { failures } = await runFleet({ budget, workers: 1, stopAt: "first failure" });
  if (failures.length > 0) throw new Error(`Cannot hunt: seed ${String(seed)} fails by itself`);
}

function firstOf({ failures, seeds }: FleetSummary): Omit<Hunted, "bug"> {
  const [first] = [...failures].sort((one, other) => one.seed - other.seed);
  if (first?.failure === undefined) return { seed: undefined, seeds, event: 0, finding: "" };
  const { event, finding } = first.failure;
  // No finding of the simulator: the program itself does not run.
  if (event === 0) throw new Error(`Cannot hunt: ${finding}`);
  return { seed: first.seed, seeds, event, finding: finding.split("\n")[0] ?? "" };
}

function describeHunt({ bug, seed, seeds, event, finding }: Hunted): string {
  if (seed === undefined) return `| ${bug.name} | NOT FOUND | ${String(seeds)} seeds | |`;
  return `| ${bug.name} | ${finding} | ${String(seed)} | ${String(event)} |`;
}

/** A copy of the sources with one change, or two. Returns where it is. */
export function plant(bug: PlantedBug, parts = ["test/simulation", "test/support"]): string {
  const folder = join(projectRoot, ".setup/planted", bug.name.replaceAll(/[^a-z]+/g, "-"));
  rmSync(folder, { recursive: true, force: true });
  for (const part of ["src", ...parts]) {
    cpSync(join(projectRoot, part), join(folder, part), { recursive: true });
  }
  for (const edit of editsOf(bug)) writeFileSync(join(folder, edit.file), sourceWith(edit));
  return folder;
}

export function editsOf(bug: PlantedBug): readonly PlantedEdit[] {
  return bug.also === undefined ? [bug] : [bug, bug.also];
}

/** The source with the change in it. Throws when it has no such place any more, or several. */
export function sourceWith({ file, find, replace }: PlantedEdit): string {
  const source = readFileSync(join(projectRoot, file), "utf8");
  const count = source.split(find).length - 1;
  if (count !== 1) {
    throw new Error(`Cannot plant a bug: ${file} has "${find}" ${String(count)} times`);
  }
  return source.replace(find, () => replace);
}
