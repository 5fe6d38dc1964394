// Detects memory growth under continuous reads and writes by sampling each node at intervals.
import type { GrpcServer } from "../../src/core/transport/grpc/server.ts";
import { BenchRegion } from "./bench-region.ts";
import { Contest } from "./contest.ts";
import type { Workers } from "./load.ts";
import { ownMemory } from "./processor-time.ts";
import { median } from "./ratios.ts";
import { runName, type Run } from "./runs.ts";

export interface Soak {
  readonly minutes: number;
  /** Each node's anonymous resident memory after each interval, in MiB. */
  readonly memory: readonly (readonly number[])[];
  readonly calls: number;
  readonly failed: number;
}

const parts = 40;
const secrets = 10_000;
const place = { operation: "mixed", nodes: "all nodes", concurrency: 64 } as const;
const run: Run = { ...place, name: runName(place) };

export async function measureSoak(
  minutes: number,
  { frontEnd, workers }: { readonly frontEnd: GrpcServer; readonly workers: Workers },
): Promise<Soak> {
  await using region = await BenchRegion.open({ frontEnd });
  const contest = new Contest(region, [], { workers, secrets });
  await contest.fill();
  const memory: (readonly number[])[] = [];
  let calls = 0;
  let failed = 0;
  for (let part = 1; part <= parts; part += 1) {
    const pace = { rounds: 1, warmUpMs: 0, measuredMs: (minutes * 60_000) / parts };
    const { rounds } = await contest.measure(run, pace);
    for (const { measured } of rounds["holdfast"] ?? []) {
      calls += measured.count;
      failed += Object.values(measured.errors).reduce((sum, count) => sum + count, 0);
    }
    memory.push(region.nodes().map(({ pid }) => ownMemory(pid)));
    const shown = memory.at(-1)?.map(Math.round).join(", ") ?? "";
    console.log(`  ${((part * minutes) / parts).toFixed(1)} minutes: ${shown} MiB`);
  }
  return { minutes, memory, calls, failed };
}

/** A higher ratio of the last quarter to the third counts as growth rather than noise. */
const tolerated = 1.05;

/**
 * Each node's median memory in the third and last quarters. The first half is ignored, because
 * caches and the heap take some minutes to reach their full size.
 */
export function growthOf({ memory }: Pick<Soak, "memory">): readonly {
  readonly early: number;
  readonly late: number;
  readonly isGrowing: boolean;
}[] {
  const quarter = Math.floor(memory.length / 4);
  return (memory[0] ?? []).map((_, node) => {
    const ofNode = memory.map((nodes) => nodes[node] ?? 0);
    const early = median(ofNode.slice(2 * quarter, 3 * quarter));
    const late = median(ofNode.slice(-quarter));
    return { early, late, isGrowing: late > early * tolerated };
  });
}
