// The program of `npm run simulate`.
import { Command } from "commander";
import { positiveNumber } from "../support/number-options.ts";
import { siteSeeds } from "./node-swarm.ts";
import { plantAndHunt } from "./planted-hunt.ts";
import { runFleet, shrinkInWorker, verdictOf, type FleetSummary } from "./simulation-fleet.ts";
import type { SeedOutcome } from "./node-simulation.ts";

interface Options extends Partial<Record<"seeds" | "hours" | "seed" | "workers", number>> {
  readonly firstSeed: number;
  readonly planted?: string;
  readonly sites?: true;
  readonly shrink: boolean;
}

const seedMs = 10 * 60_000;

process.exitCode = await main();

async function main(): Promise<number> {
  const values = new Command("npm run simulate --")
    .description("Simulates regions under faults, deterministically, until a seed fails.")
    .option("--seeds <count>", "how many seeds (default: 100, or 400 for a mutant)", positiveNumber)
    .option("--hours <hours>", "stop after this many cluster-hours", positiveNumber)
    .option("--first-seed <seed>", "the seed to start from", positiveNumber, 1)
    .option("--seed <seed>", "run only this seed", positiveNumber)
    .option("--sites", `regions over three sites: adds ${siteSeeds} to the first seed`)
    .option("--workers <count>", "how many seeds run concurrently", positiveNumber)
    .option("--planted <name>", "search for this mutant instead, or for all")
    .option("--shrink", "reduce a failure to the faults that it needs", true)
    .option("--no-shrink", "do not shrink a failure")
    .parse()
    .opts<Options>();
  const { planted, seeds, workers } = values;
  if (planted !== undefined) return plantAndHunt(planted, seeds ?? 400);
  const begun = performance.now();
  const summary = await runFleet({
    budget: budgetOf(values),
    ...(workers !== undefined && { workers }),
    stopAt: "first failure",
    onOutcome: (outcome, sofar) => {
      showProgress(outcome, sofar, performance.now() - begun);
    },
  });
  console.log(`\n${figuresOf(summary, performance.now() - begun)}`);
  for (const failure of summary.failures) await showFailure(failure, values.shrink);
  if (summary.failures.length > 0) console.log(`\n${verdictOf(summary.failures)}`);
  return summary.failures.length === 0 ? 0 : 1;
}

function budgetOf({ seed, seeds, sites, hours = Infinity, ...options }: Options) {
  const firstSeed = options.firstSeed + (sites ? siteSeeds : 0);
  if (seed !== undefined) return { firstSeed: seed, seeds: 1, hours, seedMs };
  return { firstSeed, seeds: seeds ?? (hours === Infinity ? 100 : Infinity), hours, seedMs };
}

function showProgress(outcome: SeedOutcome, summary: FleetSummary, realMs: number): void {
  const line = `seed ${String(outcome.seed)}: ${figuresOf(summary, realMs)}`;
  if (process.stdout.isTTY) process.stdout.write(`\r${line}\u001b[K`);
  else if (summary.seeds % 25 === 0) console.log(line);
}

function figuresOf(summary: FleetSummary, realMs: number): string {
  const { seeds, hours, writes, reads, elections, restarts, snapshots, faults } = summary;
  const overall = (hours * 3_600_000) / realMs;
  return [
    `${String(seeds)} seeds, ${hours.toFixed(1)} cluster-hours in ${(realMs / 1000).toFixed(0)} s`,
    `(${overall.toFixed(0)} x real time, ${summary.timesRealPerCore.toFixed(0)} x a core)`,
    `${String(writes)} writes, ${String(reads)} reads, ${String(elections)} elections`,
    `${String(restarts)} restarts, ${String(snapshots)} snapshots, ${String(faults)} faults`,
  ].join(", ");
}

async function showFailure(outcome: SeedOutcome, isShrinking: unknown): Promise<void> {
  const { failure, seed } = outcome;
  if (failure === undefined) return;
  console.log(`\nSEED ${String(seed)} fails at event ${String(failure.event)}: ${failure.finding}`);
  console.log(`Faults of the seed: ${failure.faults.join(", ")}`);
  console.log(failure.history.join("\n"));
  console.log(`Again: npm run simulate -- --seed ${String(seed)}`);
  if (isShrinking !== true || failure.event === 0) return;
  const shrunk = await shrinkInWorker(seed, 4 * seedMs).catch((error: unknown) => {
    console.log(`\nShrinking failed: ${String(error)}`);
  });
  if (shrunk === undefined) return;
  const { without, safetyShare, outcome: least } = shrunk;
  if (least.failure === undefined) return;
  const { faults, event, finding, history } = least.failure;
  console.log(`\nIt still fails without: ${without.join(", ")}`);
  console.log(`with ${faults.join(", ") || "no fault"}, which end after ${String(safetyShare)}`);
  console.log(`of their time, at event ${String(event)}: ${finding}`);
  console.log(history.join("\n"));
}
