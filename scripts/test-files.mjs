// What the repository says of its test files: their tiers, their recorded times, what each one
// belongs to, and what recent commits changed. A file is named by its source, from `test/` on.
import { execFileSync } from "node:child_process";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { posix } from "node:path";

/** About as many as one submitted change has. */
const recentCommits = 20;
/** What a file of the second tier counts for until its time is recorded. */
const assumedSeconds = 60;

/** @type {typeof import("../test/suites.json")} */
const suites = JSON.parse(readFileSync("test/suites.json", "utf8"));
/** @type {Record<string, number>} */
const times = JSON.parse(readFileSync("test/times.json", "utf8"));

/** @type {(prefixes: string[], path: string) => boolean} */
const isIn = (prefixes, path) => prefixes.some((prefix) => path.startsWith(`test/${prefix}`));
const isSlow = (/** @type {string} */ path) => path.endsWith(".slow.test.ts");
const secondsOf = (/** @type {string} */ path) => times[path] ?? assumedSeconds;
const isOfEveryLanding = (/** @type {string} */ path) =>
  isIn(suites.everyLanding, path) || !isIn(Object.keys(suites.slow), path);

/** Each test file once. The longest slow files come first, so that no core idles at the end. */
export function tiers() {
  const files = globSync("test/**/*.test.ts").sort();
  const first = files.filter((path) => !isSlow(path));
  const second = files.filter(isSlow).sort((one, other) => secondsOf(other) - secondsOf(one));
  return { all: [...second, ...first], first, second };
}

/** Whether the file tests the timeouts of other programs, which a busy disk can exceed. */
export function mustRunAlone(/** @type {string} */ path) {
  return isIn(suites.alone, path);
}

/** The files of the second tier from which CI selects. */
export function slowFiles() {
  return described(tiers().second.filter((path) => !isOfEveryLanding(path)));
}

/** The files of the second tier that CI runs beside its selection. */
export function landingFiles() {
  return described(tiers().second.filter(isOfEveryLanding));
}

/** @returns {import("./slow-selection.mjs").SlowFile[]} */
function described(/** @type {string[]} */ files) {
  return files.map((path) => ({
    path,
    seconds: secondsOf(path),
    isAlwaysRun: isIn(suites.always, path),
    covers: [
      ...Object.entries(suites.slow).flatMap(([prefix, paths]) =>
        isIn([prefix], path) ? paths : [],
      ),
      ...inputsOf(path),
    ],
  }));
}

/** The file, the helpers that it imports directly or not, and the manual's pages that they name. */
function inputsOf(/** @type {string} */ file) {
  const inputs = new Set([file]);
  for (const path of inputs) {
    if (!/^test\/.*\.ts$/.test(path)) continue;
    const source = readFileSync(path, "utf8");
    for (const [, name = ""] of source.matchAll(/^(?:import|\}) (?:.*from )?"(\.[^"]+)";$/gm)) {
      const imported = posix.join(path, "..", name);
      if (imported.startsWith("test/")) inputs.add(imported);
    }
    for (const [page] of source.matchAll(/(?<=")docs\/[\w/-]+\.md/g)) inputs.add(page);
  }
  return inputs;
}

/** @returns {import("./slow-selection.mjs").Commit} */
export function headCommit() {
  const log = ["log", "--first-parent", "-m", `-${recentCommits}`, "--format=", "--no-renames"];
  return {
    position: Number(git("rev-list", "--first-parent", "--count", "HEAD")),
    changes: pathsFrom(...log, "--name-only"),
  };
}

export function uncommittedChanges() {
  const changed = pathsFrom("diff", "HEAD", "--no-renames", "--name-only");
  return [...changed, ...pathsFrom("ls-files", "--others", "--exclude-standard")];
}

/** @param {string[]} args */
function pathsFrom(...args) {
  return [...new Set(git(...args, "-z").split("\0"))].filter((path) => path !== "");
}

/** @param {string[]} args */
function git(...args) {
  return execFileSync("git", args, { encoding: "utf8", maxBuffer: 1 << 26 });
}

/**
 * Keeps the times of the files that did not run.
 *
 * @param {Record<string, number>} measured Seconds by file.
 */
export function recordTimes(measured) {
  for (const [name, seconds] of Object.entries(measured)) times[name] = Number(seconds.toFixed(2));
  const entries = tiers()
    .second.sort()
    .map((name) => [name, times[name]]);
  writeFileSync("test/times.json", `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`);
  console.log("Updated test/times.json.");
}
