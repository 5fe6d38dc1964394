// The program of `npm run campaign -- rotation`.
import type { Context } from "mocha";
import { Command, Option } from "commander";
import { playRotations } from "../features/rotation/rotation-play.ts";
import { wholeNumber } from "../support/number-options.ts";
import { rotateByAwsFunctions } from "./aws-functions.ts";
import { mariadbDatabase, postgresDatabase, type RotatedDatabase } from "./rotated-database.ts";
import { maxRotations, strategies, type Strategy } from "./rotated-secrets.ts";
import { rotateUnderLoad, type CampaignReport } from "./rotation-campaign.ts";
import { killRoundsMost, strikeEverywhere, type Strike } from "./rotation-kills.ts";
import { TestRegion } from "./test-region.ts";

const engines = { postgresql: postgresDatabase, mariadb: mariadbDatabase };

const values = new Command("npm run campaign -- rotation")
  .description(
    "Rotates users of PostgreSQL and MariaDB while clients log in, and fails if a valid login is rejected.",
  )
  .option("--rotations <count>", "for each strategy, half on each database", wholeNumber, 200)
  .addOption(new Option("--strategy <name>", "only this strategy").choices(strategies))
  .option("--rest-ms <ms>", "the pause between rotations", wholeNumber, 1_000)
  .option("--kill-leader-every <rotations>", "0 is never", wholeNumber, 0)
  .option("--crash-database-every <rotations>", "0 is never", wholeNumber, 0)
  .option(
    "--kill-rounds <count>",
    "instead, kill the leader and the database at each step",
    wholeNumber,
  )
  .addOption(
    new Option("--database <name>", "with --kill-rounds: only this one").choices(
      Object.keys(engines),
    ),
  )
  .option("--aws-functions <folder>", "instead, run AWS's FOLDER/NAME/lambda_function.py")
  .option("--simulated <count>", "instead, simulate this many rotations", wholeNumber)
  .option("--seed <seed>", "the seed of the simulation", wholeNumber, 1)
  .parse()
  .opts<{
    rotations: number;
    strategy?: Strategy;
    restMs: number;
    killLeaderEvery: number;
    crashDatabaseEvery: number;
    killRounds?: number;
    database?: keyof typeof engines;
    awsFunctions?: string;
    simulated?: number;
    seed: number;
  }>();

/** Where a test would be skipped there is nothing to run. */
const noTest = {
  skip: () => process.exit(1),
} as unknown as Context;

const wantedStrategies = strategies.filter((each) => (values.strategy ?? each) === each);

if (values.simulated !== undefined) {
  await runSimulated(values.simulated, values.seed);
} else if (values.killRounds !== undefined) await runKills(values.killRounds);
else await runReal();

async function runReal(): Promise<void> {
  await using postgres = await postgresDatabase(noTest);
  await using mariadb = await mariadbDatabase(noTest);
  await using region = await TestRegion.open();
  const databases = [postgres, mariadb];
  const { awsFunctions: folder } = values;
  if (folder !== undefined) await runAwsFunctions(region, databases, folder);
  else for (const strategy of wantedStrategies) await runCampaign(region, databases, strategy);
}

async function runSimulated(rotations: number, seed: number): Promise<void> {
  const begunAt = performance.now();
  const { faults, ...rest } = await playRotations({ rotations, seed });
  const counted = Array.from(faults, ([fault, count]) => `${count} ${fault}`).join(", ");
  console.log(`${rest.rotations} rotations from seed ${seed}, each with target and secret alike`);
  console.log(`${counted}; ${Math.round((performance.now() - begunAt) / 1000)} s`);
}

async function runAwsFunctions(
  region: TestRegion,
  databases: readonly RotatedDatabase[],
  folder: string,
): Promise<void> {
  const world = { region, databases };
  for (const each of await rotateByAwsFunctions(noTest, world, { folder, rotations: 5 })) {
    console.log(`${each.name}: ${each.rotations} rotations of a user of ${each.title}`);
  }
}

/** Side by side, each pair with a region and a server of its own: most of a strike is waiting. */
async function runKills(rounds: number): Promise<void> {
  const wanted = values.database ? [engines[values.database]] : Object.values(engines);
  const pairs = wanted.flatMap((open) =>
    wantedStrategies.map(async (strategy) => {
      await using database = await open(noTest);
      return await strikePair(database, strategy, rounds);
    }),
  );
  for (const pair of await Promise.allSettled(pairs)) {
    console.log(pair.status === "fulfilled" ? pair.value : pair.reason);
    if (pair.status === "rejected") process.exitCode = 1;
  }
}

/** Tells of each kill as it comes, and gives the summary. */
async function strikePair(
  database: RotatedDatabase,
  strategy: Strategy,
  rounds: number,
): Promise<string> {
  await using region = await TestRegion.open();
  const title = `${database.title}, ${strategy}`;
  const strikes: Strike[] = [];
  for (let done = 0; done < rounds; done += killRoundsMost) {
    const plan = {
      strategy,
      rounds: Math.min(killRoundsMost, rounds - done),
      user: `struck${done}x`,
    };
    for await (const strike of strikeEverywhere(region, database, plan)) {
      strikes.push(strike);
      const { victim, struck, problems, recoveryMs } = strike;
      const told = problems.length === 0 ? "" : `; failed: ${problems.join(" ")}`;
      console.log(
        `${title}: ${victim} ended under ${struck.length} rotations: over in ${Math.round(recoveryMs)} ms${told}`,
      );
    }
  }
  return `${title}: ${summaryOf(strikes)}`;
}

function summaryOf(strikes: readonly Strike[]): string {
  const hits = strikes.flatMap(({ victim, struck }) => struck.map((point) => `${victim} ${point}`));
  const counts = Array.from(new Set(hits), (kind) => hits.filter((hit) => hit === kind).length);
  const failed = strikes.flatMap(({ problems }) => problems).length;
  return [
    `${hits.length} rotations struck by ${strikes.length} kills`,
    `at least ${Math.min(...counts)} for each of ${counts.length} pairs of victim and point`,
    `${hits.length - failed} completed, ${failed} failed and said why; the current value logged in after each`,
    `ms until over: ${spreadOf(strikes.map(({ recoveryMs }) => recoveryMs))}`,
  ].join("\n  ");
}

async function runCampaign(
  region: TestRegion,
  databases: readonly RotatedDatabase[],
  strategy: Strategy,
): Promise<void> {
  const each = Math.ceil(values.rotations / databases.length);
  const reports = await Promise.all(
    databases.map(async (database) => {
      const ofThis: CampaignReport[] = [];
      for (let done = 0; done < each; done += maxRotations) {
        const plan = {
          user: `${strategy.slice(0, 1)}${done}`,
          strategy,
          rotations: Math.min(maxRotations, each - done),
          restMs: values.restMs,
          killLeaderEvery: values.killLeaderEvery,
          crashDatabaseEvery: values.crashDatabaseEvery,
        };
        ofThis.push(await rotateUnderLoad(region, database, plan));
      }
      return [database.title, ofThis] as const;
    }),
  );
  for (const [title, ofThis] of reports) tell(`${title}, ${strategy}`, strategy, ofThis);
}

function tell(title: string, strategy: Strategy, reports: readonly CampaignReport[]): void {
  const sum = (count: (report: CampaignReport) => number): number =>
    reports.reduce((total, report) => total + count(report), 0);
  const refused = sum((report) => report.refused);
  const refusedAtRest = sum((report) => report.refusedAtRest);
  const durationsMs = reports.flatMap((report) => report.durationsMs);
  const gapsMs = reports.flatMap((report) => report.gapsMs);
  console.log(`${title}: ${durationsMs.length} rotations, each of which succeeded`);
  console.log(`  ms each: ${spreadOf(durationsMs)}`);
  const lost = sum((report) => report.lost);
  const logins = sum((report) => report.logins);
  const rate = (1000 * (logins + refused + lost)) / sum(({ loadMs }) => loadMs);
  console.log(`  ${logins} logins, ${refused} refused, ${lost} without database`);
  console.log(`  ${rate.toFixed(1)} tried a second, each begun without waiting for the last`);
  if (gapsMs.length > 0) {
    console.log(
      `  ${gapsMs.length} gaps, ms: ${spreadOf(gapsMs)}; ${refusedAtRest} refused beside`,
    );
  }
  for (const { brokenOff } of reports.filter((report) => report.brokenOff.size > 0)) {
    console.log(`  taken on again: ${JSON.stringify(Object.fromEntries(brokenOff))}`);
  }
  // Who has one user is turned away between the change at the database and that of the secret.
  if ((strategy === "single-user" ? refusedAtRest : refused) > 0) process.exitCode = 1;
}

function spreadOf(durationsMs: readonly number[]): string {
  const sorted = durationsMs.map(Math.round).sort((one, other) => one - other);
  const at = (share: number): number => sorted[Math.floor((sorted.length - 1) * share)] ?? 0;
  return `median ${at(0.5)}, p90 ${at(0.9)}, p99 ${at(0.99)}, most ${at(1)}`;
}
