// `npm run test:regions -- lag | drills | cut | protect | plays | oracle`: what several regions
// promise, measured for as long as you like. Times are printed; it ends with 1 when another promise
// was broken.
import { parseArgs } from "node:util";
import { FleetPlay } from "../replication/fleet-play.ts";
import { judge } from "../replication/oracle/oracle.ts";
import { scriptOf } from "../replication/oracle/script.ts";
import { drill } from "./drill.ts";
import { measureCut, measureLag } from "./measure-link.ts";
import { FarRegions } from "./far-regions.ts";
import { measureProtect } from "./measure-protect.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    regions: { type: "string", default: "2" },
    nodes: { type: "string", default: "3" },
    seconds: { type: "string", default: "60" },
    "per-second": { type: "string", default: "50" },
    drills: { type: "string", default: "50" },
    secrets: { type: "string", default: "10000" },
    changes: { type: "string", default: "100000" },
    minutes: { type: "string", default: "10" },
    seed: { type: "string", default: "1" },
    plays: { type: "string", default: "100" },
  },
});

const shape = { count: Number(values.regions), nodesPerRegion: Number(values.nodes) };

function spread(times: readonly number[]): string {
  const sorted = [...times].sort((one, other) => one - other);
  const at = (share: number): string =>
    `${Math.round(sorted[Math.floor((sorted.length - 1) * share)] ?? 0)} ms`;
  return `median ${at(0.5)}, p99 ${at(0.99)}, most ${at(1)}`;
}

const commands: Readonly<Record<string, () => Promise<void>>> = {
  lag: async () => {
    await using far = await FarRegions.open(shape);
    const load = { seconds: Number(values.seconds), perSecond: Number(values["per-second"]) };
    const { lagsMs, missing } = await measureLag(far, load);
    console.log(`${lagsMs.length} writes, heard after: ${spread(lagsMs)}; not told of: ${missing}`);
  },
  cut: async () => {
    await using far = await FarRegions.open(shape);
    const plan = {
      secrets: Number(values.secrets),
      changes: Number(values.changes),
      minutes: Number(values.minutes),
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
    await measureProtect(far, Number(values.secrets));
  },
  drills: async () => {
    await using far = await FarRegions.open(shape);
    const takeovers: number[] = [];
    for (let number = 1; number <= Number(values.drills); number += 1) {
      const { acknowledged, missing, takeoverMs } = await drill(far, number);
      takeovers.push(takeoverMs);
      const listed = `${missing} of ${acknowledged} writes had not arrived, and were listed`;
      console.log(`drill ${number}: ${listed}; first write after ${Math.round(takeoverMs)} ms`);
    }
    console.log(`${takeovers.length} drills; first write: ${spread(takeovers)}`);
  },
  plays: async () => {
    const [first, plays] = [Number(values.seed), Number(values.plays)];
    let [simulatedMs, failed] = [0, 0];
    const names = ["us-east-1", "eu-west-1", "ap-south-1"];
    for (let seed = first; seed < first + plays; seed += 1) {
      try {
        simulatedMs += await FleetPlay.run(seed, names.slice(0, 2 + (seed % 2)));
      } catch (error) {
        console.log(`seed ${seed} fails:`, error);
        failed += 1;
        process.exitCode = 1;
      }
    }
    const days = Math.round(simulatedMs / 86_400_000);
    console.log(`${plays} seeds from ${first}: ${failed} failed, ${days} simulated days passed`);
  },
  oracle: async () => {
    const [first, plays] = [Number(values.seed), Number(values.plays)];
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

const command = commands[positionals[0] ?? ""];
if (command === undefined) {
  console.error(`Say what to do: one of ${Object.keys(commands).join(", ")}`);
  process.exitCode = 2;
} else await command();
