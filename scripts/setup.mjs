// Installs the dependencies if they are missing, then builds. Wireit (`wireit` in package.json)
// decides which build steps are stale, and serializes concurrent builds.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";

/** Brings the project in the working directory up to date. Returns an exit code. */
export function setUp() {
  const status = install() || build();
  if (status === 0) linkCommand();
  return status;
}

export function install() {
  if (isInstalled()) return 0;
  console.log("Installing the packages of package-lock.json");
  // No dependency needs its install script.
  const flags = ["--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
  return runNpm(["ci", ...flags, "--include=dev"], "The packages could not be installed.");
}

function build() {
  if (!existsSync("dist")) console.log("Building");
  return runNpm(["run", "--silent", "build"], "The build failed.");
}

/** @param {string[]} args */
export function runNode(args, env = process.env) {
  return spawnSync(process.execPath, args, { stdio: "inherit", env }).status ?? 1;
}

/**
 * Shows npm's output only if it fails.
 *
 * @param {string[]} args
 * @param {string} failure
 */
function runNpm(args, failure) {
  const npm = process.env["npm_execpath"];
  const [program, ...first] = npm?.endsWith(".js") ? [process.execPath, npm] : ["npm"];
  // `npm pack` and `npm install` run this as `prepare`, and pass their own flags down.
  const words = [...first, ...args, "--no-dry-run", "--no-global"];
  const { status, stdout, stderr, error } = spawnSync(program, words, {
    encoding: "utf8",
    maxBuffer: 1 << 26,
    // Wireit's cache would keep a copy of every build.
    env: { ...process.env, WIREIT_CACHE: "none", WIREIT_LOGGER: "quiet-ci" },
  });
  if (status !== 0) console.error(`${error?.message ?? stdout + stderr}\n${failure}`);
  return status ?? 1;
}

/** Compares package-lock.json with npm's own record of node_modules. */
function isInstalled() {
  const record = "node_modules/.package-lock.json";
  if (!existsSync(record)) return false;
  const [installed, locked] = [record, "package-lock.json"].map(
    (path) => JSON.parse(readFileSync(path, "utf8")).packages,
  );
  return Object.entries(locked).every(
    ([path, { version, optional }]) =>
      // An optional package may be for another platform.
      path === "" || (path in installed ? installed[path].version === version : optional),
  );
}

/** `npx` looks in node_modules/.bin, where npm links the commands of every package but our own. */
function linkCommand() {
  const link = "node_modules/.bin/holdfast";
  if (existsSync(link)) return;
  mkdirSync("node_modules/.bin", { recursive: true });
  rmSync(link, { force: true });
  symlinkSync("../../dist/src/cli/main.js", link);
}
