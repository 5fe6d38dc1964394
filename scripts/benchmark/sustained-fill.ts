// Creates secrets continuously through the API, long enough for compactions to affect the rate.
import { BenchRegion } from "./bench-region.ts";
import { Contest } from "./contest.ts";
import { EtcdRegion } from "./etcd-region.ts";
import type { Reached } from "./goals.ts";
import type { Means } from "./measure-all.ts";
import { ownMemory } from "./processor-time.ts";
import type { Subject } from "./subject.ts";

/** Measures Holdfast, then etcd if it is installed. Prints each result as it completes. */
export async function measureFill(secrets: number, { frontEnd, workers }: Means): Promise<Reached> {
  await using region = await BenchRegion.open({ frontEnd });
  await using etcd = await EtcdRegion.open(region.home);
  const contest = new Contest(region, [], { workers, secrets });
  const fill = async (subject: Subject): Promise<number> => {
    const { measured, reports } = await contest.fillOne(subject);
    const { rate } = measured;
    const gapMs = longestGap(reports.flatMap(({ doneAt }) => [...doneAt]));
    const memory = subject.nodes().map(({ pid }) => ownMemory(pid).toFixed(0));
    console.log(
      `  ${subject.name}: ${rate.toFixed(0)} a second, at most ${gapMs} ms without an answer; ` +
        `its nodes hold ${memory.join(", ")} MiB`,
    );
    return rate;
  };
  const own = await fill(region);
  const rival = etcd && (await fill(etcd));
  return { fill: rival && own / rival };
}

function longestGap(times: readonly number[]): number {
  const sorted = Float64Array.from(times).sort();
  return sorted.reduce((limit, time, at) => Math.max(limit, time - (sorted[at - 1] ?? time)), 0);
}
