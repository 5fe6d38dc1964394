// @ts-check
// `npm test`: every check, each with its time, and at the end one line of what came of it. With
// `--coverage` it also says how much of the code the tests ran, which makes them a sixth slower.
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { announced, conclude, runInLanes } from "./lanes.mjs";
import { setUp, SetUpFailed } from "./setup.mjs";
import { mochaJob, testJobs } from "./test-jobs.mjs";

/** @typedef {import("./lanes.mjs").Tally} Tally */
/** @typedef {import("./lanes.mjs").Job} Job */

const allTests = "dist/test/**/*.test.js";

/** Of two checks, one often waits: for a process it has started, a disk, a timeout. */
const lanes = 2;

/**
 * Runs all checks, or with words for mocha the tests alone. Resolves with the exit code.
 *
 * @param {string} root
 * @param {string[]} words
 */
export async function check(root, words) {
  const isMeasured = words.length === 1 && words[0] === "--coverage";
  if (words.length > 0 && !isMeasured) {
    const types = await checkTypes(root, () => undefined);
    return conclude(types.failed > 0 ? [types] : [types, runSomeTests(root, words)]);
  }
  /** @type {Promise<Tally[]>} */
  let format = Promise.resolve([]);
  const types = await checkTypes(root, () => {
    format = runInLanes(root, [formatCheck(root)], 1);
  });
  if (types.failed > 0) return conclude([types, ...(await format)]);
  const others = isMeasured ? runMeasured(root) : runEverything(root, process.env);
  return conclude([types, ...(await Promise.all([format, others])).flat()]);
}

/**
 * @param {string} root
 * @param {() => void} whenInstalled
 */
async function checkTypes(root, whenInstalled) {
  const begun = performance.now();
  try {
    await setUp(root, whenInstalled);
  } catch (error) {
    if (!(error instanceof SetUpFailed)) throw error;
    console.error(error.message);
    console.error("Without a build there is nothing to test: the tests did not run.");
    return announced("types", begun, { passed: 0, failed: 1, skipped: 0 });
  }
  return announced("types", begun, { passed: 1, failed: 0, skipped: 0 });
}

/**
 * Coverage is looked at, never gated; a run of some of the tests would show nothing.
 *
 * @param {string} root
 */
async function runMeasured(root) {
  const coverage = join(root, "coverage/tmp");
  rmSync(coverage, { recursive: true, force: true });
  const tallies = await runEverything(root, { ...process.env, NODE_V8_COVERAGE: coverage });
  runNode(root, [join(root, "node_modules/c8/bin/c8.js"), "report", "--temp-directory", coverage]);
  return tallies;
}

/**
 * @param {string} root
 * @param {NodeJS.ProcessEnv} environment
 */
async function runEverything(root, environment) {
  const tests = testJobs(root, environment);
  const others = async () => [
    ...(await runInLanes(root, tests.shared, lanes)),
    ...(await runInLanes(root, tests.alone, 1)),
  ];
  // The simulator last: it keeps all processors busy, and none idles at the end.
  const patient = [...checksOfTypedCode(root), ...tests.patient];
  const together = await Promise.all([runInLanes(root, patient, 1), others()]);
  return together.flat();
}

/** @param {string} root */
function formatCheck(root) {
  return staticCheck(root, "format", ["prettier/bin/prettier.cjs", "--check", "."]);
}

/** @param {string} root */
function checksOfTypedCode(root) {
  return [
    staticCheck(root, "lint", ["eslint/bin/eslint.js", "--max-warnings", "0", "."]),
    staticCheck(root, "unused", ["knip/bin/knip.js", "--no-progress"]),
  ];
}

/**
 * @param {string} root
 * @param {string} name
 * @param {string[]} words a program of a package, and its flags
 * @returns {Job}
 */
function staticCheck(root, name, [program = "", ...flags]) {
  return {
    name,
    words: [join(root, "node_modules", program), ...flags],
    environment: process.env,
    tally: (status) =>
      status === 0 ? { passed: 1, failed: 0, skipped: 0 } : { passed: 0, failed: 1, skipped: 0 },
    isPatient: true,
  };
}

/**
 * @param {string} root
 * @param {string[]} words
 */
function runSomeTests(root, words) {
  const namesFiles = words.some((word) => word.endsWith(".js"));
  const job = mochaJob(root, "some", [...words, ...(namesFiles ? [] : [allTests])]);
  const begun = performance.now();
  return announced("tests", begun, job.tally(runNode(root, job.words)));
}

/**
 * @param {string} root
 * @param {readonly string[]} words
 */
function runNode(root, words) {
  return spawnSync(process.execPath, words, { cwd: root, stdio: "inherit" }).status ?? 1;
}
