// The test commands. Mocha schedules the test files; this file starts it, and adds up the counts.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { createInterface } from "node:readline";
import { generate, install, runNode, setUp } from "./setup.mjs";
import { belongingTo, budgetSeconds, secondsOf, select } from "./slow-selection.mjs";
import { runStaticChecks } from "./static-checks.mjs";
import {
  headCommit,
  landingFiles,
  mustRunAlone,
  recordTimes,
  slowFiles,
  tiers,
  uncommittedChanges,
} from "./test-files.mjs";

/**
 * @typedef {"passes" | "failures" | "pending"} Count
 * @typedef {{ name: string, failed?: string[] } & Partial<Record<Count, number>>} Result
 */

const mocha = "node_modules/mocha/bin/mocha.js";

/** The limit on concurrent static checks and workers. With one job, Mocha would use no worker. */
const jobs = Math.max(2, availableParallelism());
const inParallel = ["--parallel", "--jobs", String(jobs)];

/**
 * `npm test`: the first tier. `--coverage` runs both tiers, and arguments for mocha select tests
 * from both.
 *
 * @param {string[]} args
 */
export async function testFirstTier(args) {
  if (setUp() !== 0) return conclude([{ name: "build", failures: 1 }]);
  if (args.join() === "--coverage") return measureCoverage();
  if (args.length > 0) {
    const files = args.some((arg) => arg.endsWith(".ts")) ? [] : tiers().all;
    return conclude([await runMocha("tests", [...args, ...files])]);
  }
  const rules = ["--forbid-pending", "--require", "./scripts/only-node.cjs"];
  const tests = await runMocha("tests", [...inParallel, ...rules, ...tiers().first], "progress");
  return conclude([tests]);
}

/**
 * `npm run test:slow`: the second tier, or with `--ci` or `--changed` a part of it.
 *
 * @param {string[]} args
 */
export async function testSecondTier(args) {
  const parts = { "--ci": filesOfCi, "--changed": changedFiles };
  const options = args.filter((arg) => !Object.hasOwn(parts, arg));
  if (options.includes("--record") && options.length > 1) {
    console.error("--record needs the time of whole files, so leave out the other options.");
    return 2;
  }
  if (setUp() !== 0) return conclude([{ name: "build", failures: 1 }]);
  const named = Object.entries(parts).filter(([flag]) => args.includes(flag));
  const chosen = named.flatMap(([, choose]) => choose()).map(({ path }) => path);
  const files = tiers().second.filter((path) => named.length === 0 || chosen.includes(path));
  // An option such as --grep could leave one of two runs without a test, which is a failure.
  const alone = options.every((each) => each === "--record") ? files.filter(mustRunAlone) : [];
  const others = files.filter((path) => !alone.includes(path));
  const results = [];
  if (alone.length > 0) results.push(await runMocha("slow tests, alone", [...options, ...alone]));
  if (others.length > 0) {
    results.push(await runMocha("slow tests", [...inParallel, ...options, ...others]));
  }
  return conclude(results);
}

function filesOfCi() {
  const [files, commit] = [slowFiles(), headCommit()];
  const { always, changed, rotation, leftOut } = select(files, commit);
  const missed = belongingTo(commit.changes, leftOut);
  const landing = landingFiles();
  printFiles("Run before every landing, beside the selection", landing);
  console.log(`The selection has a budget of ${budgetSeconds} s of recorded time.`);
  printFiles("Always run", always);
  printFiles("Run for recent changes", changed);
  printFiles("Run in rotation", rotation);
  printFiles("Left out, although npm run test:slow -- --changed would run them", missed);
  printFiles(
    "Left out",
    leftOut.filter((file) => !missed.includes(file)),
  );
  return [...landing, ...always, ...changed, ...rotation];
}

function changedFiles() {
  const changes = [...headCommit().changes, ...uncommittedChanges()];
  const files = belongingTo(changes, [...landingFiles(), ...slowFiles()]);
  printFiles("Run for recent and uncommitted changes", files);
  return files;
}

/** @param {string} heading @param {import("./slow-selection.mjs").SlowFile[]} files */
function printFiles(heading, files) {
  console.log(`${heading}: ${files.length} files, ${Math.round(secondsOf(files))} s`);
  for (const { path, seconds } of files) console.log(`  ${String(seconds).padStart(5)} s  ${path}`);
}

async function measureCoverage() {
  rmSync("coverage", { recursive: true, force: true });
  // Some tests start nodes as another user.
  mkdirSync("coverage/tmp", { recursive: true });
  chmodSync("coverage/tmp", 0o777);
  process.env["NODE_V8_COVERAGE"] = `${process.cwd()}/coverage/tmp`;
  const tests = await runMocha("tests", [...inParallel, ...tiers().all]);
  runNode(["node_modules/c8/bin/c8.js", "report", "--merge-async"]);
  return conclude([tests]);
}

/**
 * `npm run test:file PATH… [-- --watch] [mocha's flags]`, without a type check.
 * Mocha builds what the tests need (build-on-demand.mjs).
 *
 * @param {string[]} args
 */
export function testFiles(args) {
  if (!args.some((arg) => arg.endsWith(".ts"))) {
    console.error("Name a test file, such as: npm run test:file test/core/raft/election.test.ts");
    return 2;
  }
  // Mocha's own watch mode cannot reload ES modules.
  const watched = args.includes("--watch") ? ["src", "test", "cluster"] : [];
  const watching = watched.map((folder) => `--watch-path=${folder}`);
  return install() || runNode([...watching, mocha, ...args.filter((arg) => arg !== "--watch")]);
}

/** `npm run lint`. The sources import generated types. */
export async function lint() {
  return install() || generate() || conclude(await runStaticChecks(jobs));
}

/**
 * `--record` among the arguments keeps the files' times in test/times.json, if all tests pass.
 *
 * @param {string} name
 * @param {string[]} args
 * @param {"everything" | "progress"} shown With `progress`, the rest is shown only after a failure.
 * @returns {Promise<Result>}
 */
async function runMocha(name, args, shown = "everything") {
  mkdirSync(".setup", { recursive: true });
  const file = `.setup/counts-${process.pid}.json`;
  const timesFile = `${process.cwd()}/.setup/times-${process.pid}.jsonl`;
  const reporter = ["--reporter", "./scripts/counting-reporter.mjs", "-O", `counts=${file}`];
  const fileCount = args.filter((arg) => arg.endsWith(".test.ts")).length;
  if (shown === "progress") reporter.push("-O", `progress=${fileCount}`);
  const isRecorded = args.includes("--record");
  // CI runs every test that may be skipped on a developer's machine, and times must include them.
  const strict = process.env["CI"] === "true" || isRecorded ? ["--forbid-pending"] : [];
  const begun = performance.now();
  const env = { ...process.env, TEST_TIMES_FILE: timesFile };
  const mochaArgs = args.filter((arg) => arg !== "--record");
  const run = shown === "progress" ? runShowingProgress : runNode;
  const status = await run([mocha, ...reporter, ...strict, ...mochaArgs], env);
  const counts = existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : { passes: 0 };
  // A run that crashed, or ran no test, has failed.
  const isSound = status === 0 && counts.passes > 0;
  for (const each of [file, timesFile]) rmSync(each, { force: true });
  if (isSound && isRecorded) recordTimes(counts.seconds);
  const seconds = ((performance.now() - begun) / 1000).toFixed(1);
  console.log(`${isSound ? "✓" : "✗"} ${name}, ${seconds} s`);
  return { name, ...counts, failures: isSound ? 0 : counts.failures || 1 };
}

/**
 * Prints the lines that the reporter marks as progress or as a failure. The others follow if the
 * run fails or is interrupted.
 *
 * @param {string[]} args
 * @param {NodeJS.ProcessEnv} env
 */
async function runShowingProgress(args, env) {
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"], env });
  process.once("SIGINT", () => child.kill("SIGINT"));
  /** @type {string[]} */
  const withheld = [];
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on("line", (line) => {
      if (/^ {2}[»!] /.test(line)) console.log(line);
      else withheld.push(line);
    });
  }
  const [status] = await once(child, "close");
  if (status !== 0) console.log(withheld.join("\n"));
  return Number(status ?? 1);
}

/**
 * Repeats what failed, because often only the end of a long log is kept. Returns the exit code.
 *
 * @param {Result[]} results
 */
export function conclude(results) {
  const sum = (/** @type {Count} */ key) =>
    results.reduce((total, result) => total + (result[key] ?? 0), 0);
  for (const { name, failures = 0, failed = [] } of results) {
    if (failures > 0) console.log([`\n✗ ${name}`, ...failed.slice(0, 20)].join("\n"));
  }
  const skipped = sum("pending") === 0 ? "" : `, ${sum("pending")} skipped`;
  console.log(`\n${sum("passes")} passed, ${sum("failures")} failed${skipped}`);
  return sum("failures") === 0 ? 0 : 1;
}
