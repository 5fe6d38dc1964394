// The program of `npm run bench`. benchmark/flags.ts describes its options.
import { writeFileSync } from "node:fs";
import { measureAgainst } from "./benchmark/against.ts";
import { BenchRegion } from "./benchmark/bench-region.ts";
import { chartOf } from "./benchmark/chart.ts";
import { measureCommands } from "./benchmark/commands.ts";
import { conditionsOf } from "./benchmark/conditions.ts";
import { Contest, type RunResult } from "./benchmark/contest.ts";
import { measureLoads } from "./benchmark/environment-loads.ts";
import { measureEnvironments } from "./benchmark/environments.ts";
import { measureFailover } from "./benchmark/failover.ts";
import { parseFlags, usage, type Flags } from "./benchmark/flags.ts";
import { measureHistory } from "./benchmark/history.ts";
import { measureInstaller } from "./benchmark/installer.ts";
import { measureLargeStore } from "./benchmark/large-store.ts";
import { quantile, Workers } from "./benchmark/load.ts";
import { measureAll, type Means } from "./benchmark/measure-all.ts";
import { fallenBehind } from "./benchmark/ratios.ts";
import {
  describeConditions,
  describeGoals,
  describeResult,
  describeSoak,
  type BenchmarkResult,
} from "./benchmark/report.ts";
import { measureCopies } from "./benchmark/copies.ts";
import { measureQuestions } from "./benchmark/questions.ts";
import { measureRotations } from "./benchmark/rotations.ts";
import { measureScan } from "./benchmark/scan.ts";
import { measureSites } from "./benchmark/sites.ts";
import { growthOf, measureSoak } from "./benchmark/soak.ts";
import { measureShares, measureTeam } from "./benchmark/team.ts";

/** Each prints its figures and returns the exit code. */
const alternatives = {
  large: measureLarge,
  failover: measureKills,
  commands: measureCommands,
  company: async (count: number) => (await import("./benchmark/company.ts")).measureCompany(count),
  installer: measureInstaller,
  history: measureHistory,
  leases: async (count: number) => (await import("./benchmark/leases.ts")).measureLeases(count),
  environments: measureEnvironments,
  questions: measureQuestions,
  copies: measureCopies,
  rotations: measureRotations,
  scan: measureScan,
  sites: measureSites,
  soak: soakFor,
  syncs: async (count: number) => (await import("./benchmark/syncs.ts")).measureSyncs(count),
  team: measureTeam,
  shares: measureShares,
};

process.exitCode = await main(process.argv.slice(2));

async function main(words: readonly string[]): Promise<number> {
  if (words.includes("--help")) {
    console.log(usage);
    return 0;
  }
  let flags: Flags;
  try {
    flags = parseFlags(words);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    console.error(`${reason}\nFor the options, run: npm run bench -- --help`);
    return 2;
  }
  using workers = new Workers(3);
  const means = { frontEnd: flags.frontEnd, workers };
  if (flags.against !== undefined) {
    console.log(`${describeConditions(conditionsOf(process.cwd()))}\n`);
    console.log(`\n${await measureAgainst(flags.against, means)}`);
    return 0;
  }
  if (flags.only !== undefined) {
    console.log(`${describeConditions(conditionsOf(process.cwd()))}\n`);
    console.log(`\n${describeGoals(await measureLoads(flags.only, means))}`);
    return 0;
  }

  if (flags.instead !== undefined) return await measureInstead(flags.instead, means);
  const exitCode = report(await measureAll(flags.length, means), flags);
  if (flags.length !== "quick") await measureCommands(15);
  if (flags.length === "full") await measureInstaller(5);
  return exitCode;
}

/** Reports the result. The exit code is not 0 if no call succeeded or a run has regressed. */
function report(result: BenchmarkResult, { json, chart, before }: Flags): number {
  console.log(`\n${describeResult(result)}`);
  if (json !== undefined) {
    writeFileSync(json, `${JSON.stringify(result, undefined, 2)}\n`);
    console.log(`\nThe figures are in ${json}.`);
  }
  if (chart !== undefined) writeFileSync(chart, chartOf(result));
  const fallen = before === undefined ? [] : fallenBehind(before.runs, result.runs);
  for (const sentence of fallen) console.log(`!!! SLOWER THAN BEFORE: ${sentence} !!!`);
  return fallen.length > 0 || result.runs.some(hasNothing) ? 1 : 0;
}

function hasNothing({ rounds }: RunResult): boolean {
  return Object.values(rounds).some((each) => each.some(({ measured }) => measured.count === 0));
}

async function measureInstead(
  { what, count }: NonNullable<Flags["instead"]>,
  means: Means,
): Promise<number> {
  console.log(`${describeConditions(conditionsOf(process.cwd()))}\n`);
  return await alternatives[what](count, means);
}

async function measureLarge(secrets: number): Promise<number> {
  console.log(`\n${describeGoals(await measureLargeStore(secrets))}`);
  return 0;
}

async function soakFor(minutes: number, means: Means): Promise<number> {
  const soak = await measureSoak(minutes, means);
  console.log(`\n${describeSoak(soak)}`);
  return soak.failed > 0 || growthOf(soak).some(({ isGrowing }) => isGrowing) ? 1 : 0;
}

async function measureKills(trials: number, { frontEnd, workers }: Means): Promise<number> {
  await using region = await BenchRegion.open({ frontEnd });
  const secrets = 1_000;
  await new Contest(region, [], { workers, secrets }).fill();
  const settings = { failure: "killed", trials, secrets, access: region.access } as const;
  const gaps = await measureFailover(region, workers, settings);
  const sorted = [...gaps].sort((one, other) => one - other);
  const shown = [0.5, 0.9, 0.99, 1].map((part) => `${Math.round(quantile(sorted, part))} ms`);
  console.log(
    `${trials} kills of the leader, to the next acknowledged write: median, p90, p99, most: ` +
      shown.join(", "),
  );
  return 0;
}
