// The program of `npm run campaign -- regions`.
import { Argument, Command } from "commander";
import { EnvironmentPlay } from "../features/replication/environment-play.ts";
import { FleetPlay } from "../features/replication/fleet-play.ts";
import { StandbyPlay } from "../features/replication/standby-play.ts";
import { judge } from "../features/replication/oracle/oracle.ts";
import { scriptOf } from "../features/replication/oracle/script.ts";
import { anyNumber, positiveNumber, wholeNumber } from "../support/number-options.ts";
import { drill } from "./drill.ts";
import { measureCut, measureLag } from "./measure-link.ts";
import { FarRegions } from "./far-regions.ts";
import { measureProtect } from "./measure-protect.ts";

const campaigns = [
  "lag",
  "cut",
  "protect",
  "drills",
  "plays",
  "standby",
  "environments",
  "oracle",
] as const;
type Name = (typeof campaigns)[number];

const program = new Command("npm run campaign -- regions")
  // Exit code 1 means a finding.
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .description("Tests replication and failover. Durations are printed, and never cause a failure.")
  .addArgument(new Argument("<campaign>", "what to run").choices(campaigns))
  .option("--regions <count>", "how many real regions", wholeNumber, 2)
  .option("--nodes <count>", "the nodes of each", wholeNumber, 3)
  .option("--seconds <seconds>", "lag: how long to write", positiveNumber, 60)
  .option("--per-second <count>", "lag: the rate of writes", positiveNumber, 50)
  .option("--secrets <count>", "cut and protect: how many secrets", wholeNumber, 10_000)
  .option("--changes <count>", "cut: the changes while the link is down", wholeNumber, 100_000)
  .option("--minutes <minutes>", "cut: how long the link is down", anyNumber, 10)
  .option("--drills <count>", "drills: how many failovers", wholeNumber, 50)
  .option(
    "--plays <count>",
    "plays, standby, environments and oracle: how many seeds to simulate",
    wholeNumber,
    100,
  )
  .option(
    "--seed <seed>",
    "plays, standby, environments and oracle: the first seed",
    wholeNumber,
    1,
  )
  .parse();
const values =
  program.opts<
    Record<
      | "regions"
      | "nodes"
      | "seconds"
      | "perSecond"
      | "secrets"
      | "changes"
      | "minutes"
      | "drills"
      | "plays"
      | "seed",
      number
    >
  >();

const shape = { count: values.regions, nodesPerRegion: values.nodes };

function spread(times: readonly number[]): string {
  const sorted = [...times].sort((one, other) => one - other);
  const at = (share: number): string =>
    `${Math.round(sorted[Math.floor((sorted.length - 1) * share)] ?? 0)} ms`;
  return `median ${at(0.5)}, p99 ${at(0.99)}, most ${at(1)}`;
}

/** `play` resolves with the simulated milliseconds. */
async function playSeeds(
  play: (seed: number, regions: readonly string[]) => Promise<number>,
): Promise<void> {
  const [first, plays] = [values.seed, values.plays];
  let [simulatedMs, failed] = [0, 0];
  const names = ["us-east-1", "eu-west-1", "ap-south-1"];
  for (let seed = first; seed < first + plays; seed += 1) {
    try {
      simulatedMs += await play(seed, names.slice(0, 2 + (seed % 2)));
    } catch (error) {
      console.log(`seed ${seed} fails:`, error);
      failed += 1;
      process.exitCode = 1;
    }
  }
  const days = Math.round(simulatedMs / 86_400_000);
  console.log(`${plays} seeds from ${first}: ${failed} failed, ${days} simulated days passed`);
}

const commands: Readonly<Record<Name, () => Promise<void>>> = {
  lag: async () => {
    await using far = await FarRegions.open(shape);
    const load = { seconds: values.seconds, perSecond: values.perSecond };
    const { lagsMs, missing } = await measureLag(far, load);
    console.log(`${lagsMs.length} writes, heard after: ${spread(lagsMs)}; not told of: ${missing}`);
  },
  cut: async () => {
    await using far = await FarRegions.open(shape);
    const plan = {
      secrets: values.secrets,
      changes: values.changes,
      minutes: values.minutes,
    };
    const { owedMost, cutMs, caughtUpMs } = await measureCut(far, plan);
    console.log(`${plan.changes} changes to ${plan.secrets} secrets: owed at most ${owedMost}`);
    console.log(
      `caught up ${Math.round(caughtUpMs)} ms after a cut of ${Math.round(cutMs / 1_000)} s`,
    );
    if (owedMost > plan.secrets) process.exitCode = 1;
  },
  protect: async () => {
    await using far = await FarRegions.open(shape);
    await measureProtect(far, values.secrets);
  },
  drills: async () => {
    await using far = await FarRegions.open(shape);
    const takeovers: number[] = [];
    for (let number = 1; number <= values.drills; number += 1) {
      const { acknowledged, missing, takeoverMs } = await drill(far, number);
      takeovers.push(takeoverMs);
      const listed = `${missing} of ${acknowledged} writes had not arrived, and were listed`;
      console.log(`drill ${number}: ${listed}; first write after ${Math.round(takeoverMs)} ms`);
    }
    console.log(`${takeovers.length} drills; first write: ${spread(takeovers)}`);
  },
  plays: () => playSeeds((seed, regions) => FleetPlay.run(seed, regions)),
  standby: () => playSeeds((seed, regions) => StandbyPlay.run(seed, regions)),
  environments: async () => {
    await playSeeds((seed, regions) => EnvironmentPlay.run(seed, regions));
    console.log(EnvironmentPlay.counts);
  },
  oracle: async () => {
    const [first, plays] = [values.seed, values.plays];
    const total = { failed: 0, compared: 0, lost: 0, unsure: 0 };
    for (let seed = first; seed < first + plays; seed += 1) {
      const { differences, trace, counts } = await judge(scriptOf(seed));
      for (const key of ["compared", "lost", "unsure"] as const) total[key] += counts[key];
      if (plays === 1) console.log([...trace, ...differences].join("\n"));
      if (differences.length === 0) continue;
      console.log(`seed ${seed} fails: ${differences[0]}`);
      total.failed += 1;
      process.exitCode = 1;
    }
    const { failed, compared, lost, unsure } = total;
    console.log(`${plays} seeds from ${first}: ${failed} failed, ${compared} facts compared`);
    console.log(`${lost} steps were listed as lost, and ${unsure} answers as unknown`);
  },
};

await commands[program.args[0] as Name]();
