// `npm run test:long -- [--minutes 120] [--only PATTERN] [--restart]`: runs every long campaign
// with fresh seeds, and prints a table of the totals.
import { execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync, rmSync } from "node:fs";
import { Command } from "commander";
import { wholeNumber } from "../../src/cli/core/command.ts";
import { campaigns as all } from "./campaigns.ts";
import { runLong, tableOf, type LongRun } from "./long-run.ts";

const maxRoundMs = 20 * 60_000;

const program = new Command("npm run test:long --")
  .option("--minutes <count>", "the budget; each campaign gets at least a round", wholeNumber, 120)
  .option("--only <text>", "only the campaigns whose command contains this", "")
  .option("--restart", "discard the progress of an earlier run of this revision")
  .parse();
const { minutes, only, restart } = program.opts<{
  minutes: number;
  only: string;
  restart?: true;
}>();
const campaigns = all.filter(({ command }) => command.includes(only));
if (campaigns.length === 0) program.error(`No campaign's command contains "${only}".`);
/** Ignored by git. A selection does not disturb the progress of a whole run. */
const folder = only === "" ? ".holdfast/long" : ".holdfast/long-only";

/** The process group of the round in progress. */
let group: number | undefined;
const endRound = (): void => {
  if (group !== undefined) process.kill(-group, "SIGTERM");
};
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.once(signal, () => {
    endRound();
    console.error("\nInterrupted. Run the command again to resume.");
    process.exit(1);
  });
}

const run: LongRun["run"] = async (command, log) => {
  process.stderr.write(`npm run ${command}: `);
  const [start, output] = [performance.now(), openSync(log, "w")];
  const child = spawn("npm", ["run", "--silent", ...command.split(" ")], {
    detached: true,
    stdio: ["ignore", output, output],
  });
  closeSync(output);
  group = child.pid;
  const timer = setTimeout(endRound, maxRoundMs);
  const [code] = (await once(child, "exit")) as [number | null];
  group = undefined;
  clearTimeout(timer);
  const ms = performance.now() - start;
  console.error(code === 0 ? `passed in ${Math.round(ms / 1_000)} s` : `FAILED, see ${log}`);
  return { passed: code === 0, ms };
};

const git = (...args: string[]) => execFileSync("git", args, { maxBuffer: Infinity });
const revision = createHash("sha256")
  .update(git("rev-parse", "HEAD"))
  .update(git("diff", "HEAD"))
  .update(only)
  .digest("hex");
if (restart) rmSync(folder, { recursive: true, force: true });
const rounds = await runLong({ campaigns, budgetMs: minutes * 60_000, folder, revision, run });
console.log(tableOf(campaigns, rounds));
if (rounds.some(({ passed }) => !passed)) process.exitCode = 1;
