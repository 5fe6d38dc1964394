// The cost of a call in the working tree against that in a commit. docs/internals/benchmarks.md
// has the method, under "Comparing two builds".
import { isDeepStrictEqual } from "node:util";
import { callNames } from "../../src/contract/operations.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { buildOf, type CommitBuild } from "./commit-build.ts";
import { Contest } from "./contest.ts";
import { costMeter, scopes, type CostMeter, type Scope } from "./cost-meter.ts";
import type { SharedFolder } from "./environments.ts";
import { mean, ratioInterval } from "./interval.ts";
import { compareCommand, type LargeCommand } from "./large-commands.ts";
import type { Workers } from "./load.ts";
import type { Means } from "./measure-all.ts";
import type { Access, LoadOrder } from "./orders.ts";
import { addProtected } from "./protected-environments.ts";
import { plainTable } from "./report.ts";
import { roleSession } from "./role-session.ts";

export interface CostLoad {
  readonly name: string;
  readonly face: "grpc" | "aws";
  readonly operation: "get" | "put";
  /** Called by a role session instead of the administrator. */
  readonly isRole?: true;
  readonly callsPerTurn: number;
  /** These environments are created and protected before the load. */
  readonly protects?: SharedFolder;
  /** The load calls these secrets instead of the usual ones. */
  readonly target?: Pick<LoadOrder, "prefix" | "secrets">;
}

/**
 * Reads come first, because the first read of a new version is also a write. Protected environments
 * come last, because they stay in the region.
 */
export const costLoads: readonly CostLoad[] = [
  { name: "grpc-read", face: "grpc", operation: "get", callsPerTurn: 256 },
  { name: "grpc-role-read", face: "grpc", operation: "get", isRole: true, callsPerTurn: 256 },
  { name: "aws-read", face: "aws", operation: "get", callsPerTurn: 128 },
  { name: "aws-role-read", face: "aws", operation: "get", isRole: true, callsPerTurn: 128 },
  { name: "grpc-write", face: "grpc", operation: "put", callsPerTurn: 64 },
  { name: "aws-write", face: "aws", operation: "put", callsPerTurn: 64 },
  {
    name: "protected-unreached",
    face: "aws",
    operation: "put",
    callsPerTurn: 64,
    protects: { folder: "idle/", variables: 30, environments: 100 },
  },
  {
    name: "protected-reached",
    face: "aws",
    operation: "put",
    callsPerTurn: 8,
    protects: { folder: "busy/", variables: 100, environments: 1 },
    target: { prefix: "busy/S", secrets: { first: 0, count: 100 } },
  },
];

export interface Comparison {
  readonly commit: string;
  readonly loads: readonly CostLoad[];
  readonly commands: readonly LargeCommand[];
  readonly minutes: number;
}

/** The cost of one call in each build, from one pair of regions. */
interface Sample {
  readonly load: CostLoad;
  readonly scope: Scope;
  readonly base: number;
  readonly current: number;
}

interface Side {
  readonly name: "base" | "current";
  readonly region: BenchRegion;
  readonly session: Access;
  readonly operations: readonly string[];
}

type Deps = Means & { readonly meter: CostMeter };

const secrets = 256;
/** A round is four turns: A, B, B, A. */
const warmUpRounds = 20;
/**
 * A full collection costs as much as about 1,000 reads, and a build collects at nearly the same
 * point in every pair. The measured rounds must span several, or one more or less biases the ratio.
 */
const measuredRounds = 96;
const minPairs = 3;
/** The chance that any row of the report shows a difference where there is none. */
const falseAlarmRate = 0.05;

/** Prints its progress, and returns the report. */
export async function measureAgainst(comparison: Comparison, means: Means): Promise<string> {
  const deps = { ...means, meter: costMeter() };
  const base = await buildOf(comparison.commit);
  const reports = comparison.loads.length > 0 ? [await compareCalls(comparison, base, deps)] : [];
  for (const each of comparison.commands) reports.push(await compareCommand(each, base, means));
  return reports.join("\n\n");
}

async function compareCalls(
  comparison: Comparison,
  base: CommitBuild,
  deps: Deps,
): Promise<string> {
  const samples: Sample[] = [];
  const end = performance.now() + comparison.minutes * 60_000;
  for (let pair = 1; pair <= minPairs || performance.now() < end; pair += 1) {
    const measured = await measurePair(base, comparison.loads, pair, deps);
    const changes = measured
      .filter(({ scope }) => scope === "main threads")
      .map((sample) => `${sample.load.name} ${percent(sample.current / sample.base)}`);
    console.log(`  pair ${pair}: ${changes.join(", ")}`);
    samples.push(...measured);
  }
  const tables = scopes.map((scope) => {
    const table = tableOf(
      comparison,
      samples.filter((sample) => sample.scope === scope),
    );
    return `${deps.meter.unit} for one call, on ${scope} of the three nodes:\n${table}`;
  });
  const confidence = `All intervals hold together with ${100 * (1 - falseAlarmRate)}% confidence.`;
  return [...tables, confidence].join("\n\n");
}

/** Uses fresh processes, because JIT compilation and memory layout vary between processes. */
async function measurePair(
  base: CommitBuild,
  loads: readonly CostLoad[],
  pair: number,
  deps: Deps,
): Promise<readonly Sample[]> {
  const { frontEnd, workers } = deps;
  const regions = await Promise.all([
    BenchRegion.open({ frontEnd, build: base }),
    BenchRegion.open({ frontEnd }),
  ]);
  await using baseRegion = regions[0];
  await using currentRegion = regions[1];
  const sides: Side[] = [
    {
      name: "base",
      region: baseRegion,
      session: await roleSession(baseRegion),
      operations: base.operations,
    },
    {
      name: "current",
      region: currentRegion,
      session: await roleSession(currentRegion),
      operations: callNames,
    },
  ];
  if (pair % 2 === 0) sides.reverse();
  for (const { region } of sides) await new Contest(region, [], { workers, secrets }).fill();
  const samples: Sample[] = [];
  for (const load of loads) samples.push(...(await measureLoad(sides, load, deps)));
  return samples;
}

/** One sample for each scope, or none if a leader or a process changed meanwhile. */
async function measureLoad(
  sides: readonly Side[],
  load: CostLoad,
  { workers, meter }: Deps,
): Promise<readonly Sample[]> {
  if (load.protects !== undefined) {
    for (const side of sides) await addProtected(side.region, side.operations, load.protects);
  }
  const topology = (): Promise<unknown> =>
    Promise.all(sides.map(async ({ region }) => [await region.leader(), region.nodes()]));
  const before = await topology();
  const orders = await Promise.all(sides.map((side) => orderOf(side, load)));
  await takeTurns(workers, orders, warmUpRounds);
  // Both sides are counted throughout, so that work which a build defers past its turn counts too.
  const counters = await Promise.all(
    scopes.flatMap((scope) =>
      sides.map(async ({ name, region }) => {
        const pids = region.nodes().map(({ pid }) => pid);
        return { name, scope, stop: await meter.start(pids, scope) };
      }),
    ),
  );
  await takeTurns(workers, orders, measuredRounds);
  const totals = await Promise.all(counters.map(({ stop }) => stop()));
  if (!isDeepStrictEqual(before, await topology())) return [];
  const cost = (name: Side["name"], scope: Scope): number => {
    const total = totals[counters.findIndex((each) => each.name === name && each.scope === scope)];
    return (total ?? NaN) / (2 * measuredRounds * load.callsPerTurn);
  };
  return scopes.map((scope) => ({
    load,
    scope,
    base: cost("base", scope),
    current: cost("current", scope),
  }));
}

async function takeTurns(
  workers: Workers,
  orders: readonly LoadOrder[],
  rounds: number,
): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    for (const order of [...orders, ...orders.toReversed()]) {
      const { count, errors } = (await workers.run([order])).measured;
      if (count !== order.callsMost) throw new Error(`Calls failed: ${JSON.stringify(errors)}`);
    }
  }
}

async function orderOf({ region, session }: Side, load: CostLoad): Promise<LoadOrder> {
  const { grpc, https } = await region.fleet.waitLeader(regionName);
  return {
    access: load.isRole === true ? session : region.access,
    face: load.face,
    operation: load.operation,
    endpoints: [load.face === "aws" ? https : grpc],
    concurrency: 64,
    secrets: { first: 0, count: secrets },
    callsMost: load.callsPerTurn,
    timeoutMs: 30_000,
    warmUpMs: 0,
    measuredMs: Infinity,
    ...load.target,
  };
}

function tableOf({ commit, loads }: Comparison, samples: readonly Sample[]): string {
  const head = [
    "load",
    "pairs",
    commit.slice(0, 8),
    "working tree",
    "change",
    "interval",
    "verdict",
  ];
  const table = plainTable(head, 1);
  // Bonferroni's correction, for the rows of all tables.
  const confidence = 1 - falseAlarmRate / (loads.length * scopes.length);
  for (const load of loads) {
    const own = samples.filter((sample) => sample.load === load);
    const ratios = own.map(({ base, current }) => current / base);
    const { ratio, low, high } = ratioInterval(ratios, confidence);
    table.push([
      load.name,
      own.length,
      mean(own.map(({ base }) => base)).toFixed(0),
      mean(own.map(({ current }) => current)).toFixed(0),
      percent(ratio),
      `${percent(low)} to ${percent(high)}`,
      verdict(low, high),
    ]);
  }
  return table.toString();
}

function verdict(low: number, high: number): string {
  if (low > 1) return "costs more";
  return high < 1 ? "costs less" : "no difference found";
}

function percent(ratio: number): string {
  return `${ratio < 1 ? "" : "+"}${((ratio - 1) * 100).toFixed(1)}%`;
}
