// Mocha's usual report, plus the counts in a file: `--reporter-option counts=FILE`. A process that
// does not exit after its last test has leaked a handle, and is terminated as a failure.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout } from "node:timers";
import Mocha from "mocha";
import { withSourcePositions } from "./source-positions.mjs";

const patienceMs = 30_000;

export default class CountingReporter extends Mocha.reporters.Spec {
  /**
   * @param {Mocha.Runner & { isParallelMode(): boolean }} runner
   * @param {Mocha.MochaOptions} options
   */
  constructor(runner, options) {
    super(runner, options);
    /** @type {string[]} */
    const failed = [];
    runner.on("fail", (test, error) => {
      if (typeof error.stack === "string") error.stack = withSourcePositions(error.stack);
      const failure = `${test.fullTitle().trim()}\n${String(error.stack ?? error.message).slice(0, 1500)}`;
      failed.push(failure);
      // At once, because a run that is stopped never reaches its summary.
      console.log(failure.replaceAll(/^/gm, "  ! "));
    });
    if (runner.isParallelMode() && !options.bail) {
      // The worker has ended a suite that bails. Mocha would also cancel all other files.
      for (const event of ["suite", "suite end"]) runner.on(event, (suite) => delete suite._bail);
    }
    runner.once("end", () => {
      const seconds = printTimes(process.env["TEST_TIMES_FILE"] ?? "");
      const { passes, failures, pending } = this.stats;
      const { counts, patience = patienceMs } = options.reporterOptions;
      mkdirSync(dirname(counts), { recursive: true });
      writeFileSync(counts, JSON.stringify({ passes, failures, pending, failed, seconds }));
      setTimeout(() => {
        const open = process.getActiveResourcesInfo().join(", ");
        console.error(`The tests are over, but their process does not end. Open: ${open}`);
        // Mocha sets the exit code on exit, and would set 0.
        process.once("exit", () => {
          process.exitCode = 1;
        });
        process.exit();
      }, Number(patience)).unref();
    });
  }
}

/**
 * Returns the seconds by source file, if there are any.
 *
 * @param {string} path what hooks-by-file.cjs has recorded
 */
function printTimes(path) {
  if (!existsSync(path)) return undefined;
  /** @type {{ file: string, ms: number }[]} */
  const times = readFileSync(path, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  console.log("  The time of each file, with its hooks:");
  /** @type {Record<string, number>} */
  const seconds = {};
  for (const { file, ms } of times.sort((one, other) => one.ms - other.ms)) {
    const source = file.replace(/^.*dist\/(.*)\.js$/, "$1.ts");
    seconds[source] = ms / 1_000;
    console.log(`  ${seconds[source].toFixed(1).padStart(7)} s  ${source}`);
  }
  return seconds;
}
