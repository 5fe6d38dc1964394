// Mocha's usual report, plus the counts in a file: `--reporter-option counts=FILE`. A process that
// does not exit after its last test has leaked a handle, and is terminated as a failure.
import { mkdirSync, writeFileSync } from "node:fs";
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
    const msByFile = new Map();
    runner.on("test end", ({ file = "", duration = 0 }) => {
      msByFile.set(file, (msByFile.get(file) ?? 0) + duration);
    });
    runner.on("fail", (test, error) => {
      if (typeof error.stack === "string") error.stack = withSourcePositions(error.stack);
      failed.push(
        `${test.fullTitle().trim()}\n${String(error.stack ?? error.message).slice(0, 1500)}`,
      );
    });
    if (runner.isParallelMode() && !options.bail) {
      // The worker has ended a suite that bails. Mocha would also cancel all other files.
      for (const event of ["suite", "suite end"]) runner.on(event, (suite) => delete suite._bail);
    }
    runner.once("end", () => {
      printSlowest(msByFile);
      const { passes, failures, pending } = this.stats;
      const { counts, patience = patienceMs } = options.reporterOptions;
      mkdirSync(dirname(counts), { recursive: true });
      writeFileSync(counts, JSON.stringify({ passes, failures, pending, failed }));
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

/** @param {Map<string, number>} msByFile the time of each file's tests, without its hooks */
function printSlowest(msByFile) {
  const slow = [...msByFile]
    .filter(([, ms]) => ms >= 1_000)
    .sort((one, other) => other[1] - one[1]);
  if (slow.length > 0) console.log("  The slowest files:");
  for (const [file, ms] of slow.slice(0, 10)) {
    console.log(
      `  ${String(Math.round(ms / 1_000)).padStart(5)} s  ${file.replace(/^.*dist\/(.*)\.js$/, "$1.ts")}`,
    );
  }
}
