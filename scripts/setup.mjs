// Installs the dependencies if they are missing, then builds. Wireit (`wireit` in package.json)
// decides which build steps are stale, and serializes concurrent builds.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { enableCompileCache } from "node:module";
import { resolve } from "node:path";

/** Brings the project in the working directory up to date. Returns an exit code. */
export function setUp() {
  const status = install() || build("all");
  if (status !== 0) return status;
  linkCommand();
  process.env["BUILT_PROJECT"] = process.cwd();
  return 0;
}

/** Does only what the sources need in order to run. Returns an exit code. */
export function generate() {
  return build("generate");
}

/** Keeps the stripped and compiled form of each module, for this process and those it starts. */
export function cacheCompiledCode() {
  // Code from the cache gives less precise coverage.
  if ("NODE_V8_COVERAGE" in process.env) return;
  enableCompileCache((process.env["NODE_COMPILE_CACHE"] ??= resolve(".setup/compile-cache")));
}

/** Whether a parent process, such as `npm test`, has set this project up and uses the build. */
export function isBuildInUse() {
  return process.env["BUILT_PROJECT"] === process.cwd();
}

/** Installs the locked packages unless they are in place. Returns an exit code. */
export function install() {
  if (isInstalled()) return 0;
  console.log("Installing the packages of package-lock.json");
  // No dependency needs its install script.
  const flags = ["--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
  // `npm pack` and `npm install` run this as `prepare`, and pass their own flags down.
  const overrides = ["--include=dev", "--no-dry-run", "--no-global"];
  const path = process.env["npm_execpath"];
  const npm = path?.endsWith(".js") ? [process.execPath, path] : ["npm"];
  return runQuietly([...npm, "ci", ...flags, ...overrides], "The packages could not be installed.");
}

/** @param {"all" | "generate"} step */
function build(step) {
  if (step === "all" && !existsSync("dist")) console.log("Building");
  const wireit = "node_modules/wireit/bin/wireit.js";
  return runQuietly([process.execPath, wireit], "The build failed.", {
    // Wireit takes its step and its project from the variables that `npm run` sets.
    npm_lifecycle_event: step,
    npm_package_json: resolve("package.json"),
    // Its cache would keep a copy of every build.
    WIREIT_CACHE: "none",
    WIREIT_LOGGER: "quiet-ci",
  });
}

/** @param {string[]} args */
export function runNode(args, env = process.env) {
  return spawnSync(process.execPath, args, { stdio: "inherit", env }).status ?? 1;
}

/**
 * Shows the command's output only if it fails.
 *
 * @param {string[]} command
 * @param {string} failure
 * @param {Record<string, string>} [variables]
 */
function runQuietly([program = "", ...args], failure, variables) {
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    encoding: "utf8",
    maxBuffer: 1 << 26,
    env: { ...process.env, ...variables },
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
