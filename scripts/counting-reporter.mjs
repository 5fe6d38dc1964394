// A line for each test, plus the counts in a file: `--reporter-option counts=FILE`. A process that
// does not exit after its last test has leaked a handle, and is terminated as a failure.
// With `progress=FILES` it lists only failures, and how many files have ended.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, relative } from "node:path";
import { setTimeout } from "node:timers";
import Mocha from "mocha";

const patienceMs = 30_000;

export default class CountingReporter extends Mocha.reporters.Base {
  /**
   * @param {Mocha.Runner & { isParallelMode(): boolean }} runner
   * @param {Mocha.MochaOptions} options
   */
  constructor(runner, options) {
    super(runner, options);
    const { counts, progress, patience = patienceMs } = options.reporterOptions;
    if (progress === undefined) listTests(runner);
    else showProgress(runner, Number(progress));
    /** @type {string[]} */
    const failed = [];
    runner.on("fail", (test, error) => {
      let failure = `${test.fullTitle().trim()}\n${String(error.stack ?? error.message)}`;
      // The stack of a crashed worker or of a timeout names no test file.
      const source = sourceOf(test.file ?? "");
      if (!failure.includes(source)) failure += `\n    in ${source}`;
      failed.push(failure);
      // At once, because a run that is stopped never reaches its summary.
      console.log(failure.replaceAll(/^/gm, "  ! "));
    });
    if (runner.isParallelMode() && !options.bail) {
      // The worker has ended a suite that bails. Mocha would also cancel all other files.
      for (const event of ["suite", "suite end"]) runner.on(event, (suite) => delete suite._bail);
    }
    runner.once("end", () => {
      this.epilogue();
      const seconds = readTimes(process.env["TEST_TIMES_FILE"] ?? "");
      if (progress === undefined && seconds !== undefined) printTimes(seconds);
      const { passes, failures, pending } = this.stats;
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
function readTimes(path) {
  if (!existsSync(path)) return undefined;
  /** @type {{ file: string, ms: number }[]} */
  const times = readFileSync(path, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  times.sort((one, other) => one.ms - other.ms);
  return Object.fromEntries(times.map(({ file, ms }) => [sourceOf(file), ms / 1_000]));
}

function sourceOf(/** @type {string} */ file) {
  return relative(".", file);
}

function printTimes(/** @type {Record<string, number>} */ seconds) {
  console.log("  The time of each file, with its hooks:");
  for (const [file, each] of Object.entries(seconds)) {
    console.log(`  ${each.toFixed(1).padStart(7)} s  ${file}`);
  }
}

function listTests(/** @type {Mocha.Runner} */ runner) {
  for (const [event, mark] of Object.entries({ pass: "✔", pending: "- skipped:" })) {
    runner.on(event, (/** @type {Mocha.Test} */ test) => {
      console.log(`  ${mark} ${test.fullTitle().trim()}`);
    });
  }
}

/**
 * Prints a line after every 50 files, and after the last.
 *
 * @param {Mocha.Runner} runner
 * @param {number} total How many files run.
 */
function showProgress(runner, total) {
  let done = 0;
  runner.on("suite end", ({ root }) => {
    if (!root) return;
    done += 1;
    if (done < total && done % 50 !== 0) return;
    console.log(`  » ${done} of ${total} files, ${runner.stats?.passes} tests passed`);
  });
}
