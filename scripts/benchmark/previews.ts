// What `set` of a shared value costs the server, against 0.6.0, which computed no effect. Each
// build runs its own command, because they make different calls.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { releases } from "../../test/release/released-build.ts";
import { storeAll } from "../../test/support/defined-environment.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { buildOf, resolveCommit } from "./commit-build.ts";
import { quantile } from "./load.ts";
import { mainThreadTime } from "./processor-time.ts";

const [warmUps, rounds, goal] = [2, 5, 2];

/** Prints its figures. Returns the exit code: 1 if the ratio misses its goal. */
export async function measurePreviews(previews: number): Promise<number> {
  const build = await buildOf(resolveCommit(releases["0.6.0"].commit));
  await using base = await BenchRegion.open({ nodesPerRegion: 1, build });
  await using current = await BenchRegion.open({ nodesPerRegion: 1 });
  for (const region of [base, current]) await fill(region, previews);
  const ratios = [];
  for (let round = -warmUps; round < rounds; round += 1) {
    const [then, now] = [
      await costOfSet(base, build.folder, round),
      await costOfSet(current, process.cwd(), round),
    ];
    console.log(`  main thread: ${now.toFixed(0)} ms, and ${then.toFixed(0)} ms in 0.6.0`);
    if (round >= 0) ratios.push(now / then);
  }
  const ratio = quantile(Float64Array.from(ratios).sort(), 0.5);
  console.log(`Median of the last ${rounds}: ${ratio.toFixed(2)} times 0.6.0 (goal: ${goal})`);
  return ratio <= goal ? 0 : 1;
}

/** Each preview has 100 variables, and inherits all but one, which refers to the shared value. */
async function fill(region: BenchRegion, previews: number): Promise<void> {
  using client = region.client();
  const shared = Array.from({ length: 99 }, (_, at) => [`shared/S${at}`, `value-${at}`] as const);
  await storeAll(client, Object.fromEntries(shared));
  for (let at = 0; at < previews; at += 1) {
    await storeAll(client, {
      [`shop/previews/${at}/.environment`]: { include: ["shared/"] },
      [`shop/previews/${at}/URL`]: `https://{{holdfast:./S0}}/${at}`,
    });
  }
}

async function costOfSet(region: BenchRegion, folder: string, round: number): Promise<number> {
  const { pid } = await region.leader();
  const words = [
    join(folder, "dist/src/cli/main.js"),
    "set",
    "-e",
    "shared/",
    `S0=host${round}`,
    "--yes",
  ];
  const env = { ...region.fleet.environment(regionName), XDG_CONFIG_HOME: region.home };
  const before = mainThreadTime(pid);
  await promisify(execFile)(process.execPath, words, { env, cwd: region.home });
  return mainThreadTime(pid) - before;
}
