// The program of `npm run check-history`.
import { Command } from "commander";
import { readHistory } from "./history.ts";
import { describeVerdict, judge } from "./verdict.ts";

const { args: files } = new Command("npm run check-history --")
  // Exit code 1 means a finding.
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .description("Checks histories that the nemesis kept for linearizability.")
  .argument("<file...>", "histories, such as those in .holdfast/nemesis")
  .parse();
for (const file of files) {
  const history = readHistory(file);
  const verdict = judge(history);
  const { seed, commit } = history.header;
  console.log(`${file} (seed ${seed}, commit ${commit})\n  ${describeVerdict(verdict)}`);
  if (verdict.contradictions.length + verdict.undecided.length > 0) process.exitCode = 1;
}
