// @ts-check
// Runs programs side by side, some at a time, and shows what each said, whole, when it has ended.
import { Buffer } from "node:buffer";
import { spawn } from "node:child_process";
import { constants, setPriority } from "node:os";
import { performance } from "node:perf_hooks";
import { setImmediate } from "node:timers";

/**
 * `words`: what Node is given. `tally`: what came of it, by its exit code and what it said.
 * `isPatient`: it only takes the processor time that others leave. `complaint`: which job failed,
 * and what it said of that.
 *
 * @typedef {{ passed: number, failed: number, skipped: number, complaint?: string }} Tally
 * @typedef {{
 *   name: string,
 *   words: string[],
 *   environment: NodeJS.ProcessEnv,
 *   tally: (status: number, said: string) => Tally,
 *   isPatient?: boolean,
 * }} Job
 */

/** Of a job that failed, so many lines are said again at the end. */
const complaintLines = 60;

/**
 * Runs every job once, in this order, as many at a time as there are lanes.
 *
 * @param {string} root
 * @param {readonly Job[]} jobs
 * @param {number} lanes
 * @returns {Promise<Tally[]>}
 */
export async function runInLanes(root, jobs, lanes) {
  const waiting = [...jobs];
  /** @type {Tally[]} */
  const tallies = [];
  const runNext = async () => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) {
      tallies.push(await runJob(root, job));
    }
  };
  await Promise.all(Array.from({ length: lanes }, runNext));
  return tallies;
}

/**
 * @param {string} root
 * @param {Job} job
 * @returns {Promise<Tally>}
 */
async function runJob(root, job) {
  const begun = performance.now();
  const { status, said } = await run(root, job);
  process.stdout.write(`\n· ${job.name}\n${said}`);
  const tally = announced(job.name, begun, job.tally(status, said));
  return tally.failed === 0 ? tally : { ...tally, complaint: `✗ ${job.name}\n${gistOf(said)}` };
}

/**
 * Mocha tells of failures after it has counted them, and the nemesis marks each as it happens. Any
 * other program has its reason last.
 *
 * @param {string} said
 */
function gistOf(said) {
  const lines = said.trimEnd().split("\n");
  const first = lines.findIndex((line) => /^ +(\d+ failing$|✗ )/.test(line));
  const from = first === -1 ? Math.max(0, lines.length - complaintLines) : first;
  return lines.slice(from, from + complaintLines).join("\n");
}

/**
 * Says again what failed, for the end of a long report is often all that is kept of it; then
 * counts. Returns the exit code.
 *
 * @param {readonly Tally[]} tallies
 */
export function conclude(tallies) {
  for (const { complaint } of tallies) if (complaint !== undefined) console.log(`\n${complaint}`);
  const sum = (/** @type {"passed" | "failed" | "skipped"} */ key) =>
    tallies.reduce((total, tally) => total + tally[key], 0);
  const skipped = sum("skipped") === 0 ? "" : `, ${sum("skipped")} skipped`;
  console.log(`\n${sum("passed")} passed, ${sum("failed")} failed${skipped}`);
  return sum("failed") === 0 ? 0 : 1;
}

/**
 * @param {string} name
 * @param {number} begun
 * @param {Tally} tally
 */
export function announced(name, begun, tally) {
  const seconds = ((performance.now() - begun) / 1000).toFixed(1);
  console.log(`${tally.failed === 0 ? "✓" : "✗"} ${name}, ${seconds} s`);
  return tally;
}

/**
 * @param {string} root
 * @param {Job} job
 * @returns {Promise<{ status: number, said: string }>}
 */
function run(root, { words, environment, isPatient }) {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, words, {
      cwd: root,
      stdio: ["ignore", "pipe", "pipe"],
      env: environment,
    });
    // What it starts inherits this.
    if (isPatient === true && child.pid !== undefined) {
      setPriority(child.pid, constants.priority.PRIORITY_LOW);
    }
    /** @type {Buffer[]} */
    const said = [];
    child.stdout.on("data", (bytes) => said.push(bytes));
    child.stderr.on("data", (bytes) => said.push(bytes));
    child.on("error", reject);
    // Not `close`: what a test started and left behind would keep the pipes open.
    child.on("exit", (code) => {
      setImmediate(() => {
        child.stdout.destroy();
        child.stderr.destroy();
        resolve({ status: code ?? 1, said: Buffer.concat(said).toString("utf8") });
      });
    });
  });
}
