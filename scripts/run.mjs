// The entry point of `npm start`, `npm test` and the other scripts: `run.mjs COMMAND [ARGS]`.
// It runs before anything is installed, so it imports only Node's own modules.
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { cacheCompiledCode, isBuildInUse, runNode, setUp } from "./setup.mjs";

const [command = "", ...args] = process.argv.slice(2);

/** Commands that run one TypeScript program. */
const programs = {
  bench: "scripts/benchmark",
  docs: "scripts/docs",
  long: "test/long/main",
  "check-history": "test/nemesis/check-history",
};

/** The programs of `npm run campaign -- NAME`. */
const campaigns = {
  conformance: "test/conformance/main",
  policies: "test/core/access/differential/main",
  authorization: "test/core/services/authorization/search/main",
  model: "test/model/main",
  simulate: "test/simulation/simulate",
  fuzz: "test/fuzz/main",
  rotation: "test/system/rotation-campaign-main",
  regions: "test/regions/main",
  import: "test/cli/transfer/main",
  nemesis: "test/nemesis/main",
};

const clusterProgram = "dist/cluster/local/command-main.js";
const checks = () => import("./check.mjs");
const wantsHelp = args.includes("--help");

/** @type {Record<string, () => number | Promise<number>>} Each returns the exit code. */
const commands = {
  setup: withHelp(setUp, "npm run setup", "Installs the packages, and builds what has changed."),
  package: withHelp(
    () => setUpFor("dist/bundled") || runNode(["scripts/package.mjs", ...args]),
    "npm run package -- [FOLDER]",
    "Builds the single executable for this platform, with its checksum, SBOM and notices.\nThe default folder is dist/release.",
  ),
  start: () => setUpFor(clusterProgram) || runClusterProgram(),
  // A running cluster can be inspected and stopped even when the sources do not build.
  stop: () => setUpIfMissing(clusterProgram) || runClusterProgram(),
  status: () => setUpIfMissing(clusterProgram) || runClusterProgram(),
  test: withHelp(
    async () => (await checks()).testFirstTier(args),
    "npm test -- [--coverage | mocha's options]",
    "Runs the first tier of tests. --coverage and --grep TEXT use both tiers.",
  ),
  slow: withHelp(
    async () => (await checks()).testSecondTier(args),
    "npm run test:slow -- [--ci | --changed] [--record] [mocha's options]",
    `Runs the second tier: the files named *.slow.test.ts.

  --ci       only the files that CI runs for this commit
  --changed  only the files that belong to recent commits and to uncommitted changes
  --record   write the files' times to test/times.json, if all tests pass`,
  ),
  file: withHelp(
    async () => (await checks()).testFiles(args),
    "npm run test:file -- FILE... [--watch] [mocha's options]",
    `Runs test files, such as test/core/raft/election.test.ts.

  --watch    repeat them after every edit`,
  ),
  lint: withHelp(
    async () => (await checks()).lint(),
    "npm run lint",
    "Runs the static checks: types, format, lint rules, unused code and protos.",
  ),
  campaign: runCampaign,
};
for (const [name, path] of Object.entries(programs)) commands[name] = () => runProgram(path, args);

process.env["INIT_CWD"] ??= process.cwd();
process.chdir(resolve(import.meta.dirname, ".."));
process.exitCode = await main();

async function main() {
  if (parseInt(process.versions.node) < 26) {
    console.error(`Holdfast needs Node.js 26 or later; this is ${process.versions.node}.`);
    return 1;
  }
  if (process.env["npm_config_global"] === "true" && /[\\/]git-clone/.test(process.cwd())) {
    // npm passes --global to its install in the clone, which links a folder that it then deletes.
    console.error(
      'npm cannot install a git URL globally. Run: npm install --global "$(npm pack git+URL | tail -1)"',
    );
    return 1;
  }
  const run = new Map(Object.entries(commands)).get(command);
  if (run !== undefined) return run();
  console.error(
    `There is no command "${command}". There are: ${Object.keys(commands).join(", ")}.`,
  );
  return 2;
}

function runCampaign() {
  const [name = "", ...options] = args;
  const path = new Map(Object.entries(campaigns)).get(name);
  if (path !== undefined) return runProgram(path, options);
  const usage = `Usage: npm run campaign -- NAME [--help | options]

Runs one of the campaigns that docs/internals/testing.md describes:
${Object.keys(campaigns).join(", ")}.`;
  if (name === "--help") {
    console.log(usage);
    return 0;
  }
  console.error(usage);
  return 2;
}

/** @param {string} path @param {string[]} options */
function runProgram(path, options) {
  cacheCompiledCode();
  return setUpFor("dist/bundled") || runNode([`${path}.ts`, ...options]);
}

/**
 * For a command that has no program to answer `--help`.
 *
 * @param {() => number | Promise<number>} run
 * @param {string} usage
 * @param {string} description
 */
function withHelp(run, usage, description) {
  return () => {
    if (!wantsHelp) return run();
    console.log(`Usage: ${usage}\n\n${description}`);
    return 0;
  };
}

/** Help does not wait for a rebuild, and a test must not replace the build that others run. */
function setUpFor(/** @type {string} */ program) {
  return wantsHelp || isBuildInUse() ? setUpIfMissing(program) : setUp();
}

function setUpIfMissing(/** @type {string} */ program) {
  return existsSync(program) ? 0 : setUp();
}

/** In this process, so that it receives the signals that npm forwards. */
async function runClusterProgram() {
  await import(pathToFileURL(clusterProgram).href);
  return Number(process.exitCode);
}
