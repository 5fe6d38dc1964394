// The entry point of `npm start`, `npm test` and the other scripts: `run.mjs COMMAND [ARGS]`.
// It runs before anything is installed, so it imports only Node's own modules.
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { runNode, setUp } from "./setup.mjs";

const [command = "", ...args] = process.argv.slice(2);

/** Commands that run one program of the build. */
const programs = {
  bench: "scripts/benchmark",
  docs: "scripts/docs",
  conformance: "test/conformance/main",
  policies: "test/access/differential/main",
  authorization: "test/services/authorization/search/main",
  model: "test/model/main",
  simulate: "test/simulation/simulate",
  fuzz: "test/fuzz/main",
  rotation: "test/system/rotation-campaign-main",
  regions: "test/regions/main",
  import: "test/cli/transfer/main",
  nemesis: "test/nemesis/main",
  long: "test/long/main",
  "check-history": "test/nemesis/check-history",
};

const fleetProgram = "dist/cluster/local/command-main.js";
const checks = () => import("./check.mjs");

/** @type {Record<string, () => number | Promise<number>>} Each returns the exit code. */
const commands = {
  setup: () => setUp(),
  start: () => setUp() || runFleetCommand(),
  // A running cluster can be inspected and stopped even when the sources do not build.
  stop: () => (existsSync(fleetProgram) ? 0 : setUp()) || runFleetCommand(),
  status: () => (existsSync(fleetProgram) ? 0 : setUp()) || runFleetCommand(),
  test: async () => (await checks()).testAll(args),
  fast: async () => (await checks()).testFast(args),
  file: async () => (await checks()).testFiles(args),
};
for (const [name, program] of Object.entries(programs)) {
  commands[name] = () => setUp() || runNode([`dist/${program}.js`, ...args]);
}

process.env["INIT_CWD"] ??= process.cwd();
process.chdir(resolve(import.meta.dirname, ".."));
process.exitCode = await main();

/** The intersection of the `engines` of our dependencies. */
function isNodeSupported() {
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  return major >= 24 || (major === 22 && minor >= 13) || (major === 20 && minor >= 19);
}

async function main() {
  if (!isNodeSupported()) {
    const wanted = "Node.js 20.19 or later in line 20, 22.13 or later in line 22, or 24 and later";
    console.error(`Holdfast needs ${wanted}; this is ${process.versions.node}.`);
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

/** In this process, so that it receives the signals that npm forwards. */
async function runFleetCommand() {
  await import("#cluster/local/command-main");
  return Number(process.exitCode);
}
