// `npm test` and `npm run lint` with the real scripts and Mocha, in a small project whose build and
// checks are stubs.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const tools = [
  "oxlint/bin/oxlint",
  "typescript-native/bin/tsc",
  "knip/bin/knip.js",
  "oxfmt/bin/oxfmt",
];

/** A job notes its start and its end, and lasts long enough to overlap with others. */
const job = `import("node:fs").then(async (fs) => {
  fs.appendFileSync("jobs", "(");
  await new Promise((resolve) => setTimeout(resolve, 50));
  fs.appendFileSync("jobs", ")");
})`;

describe("npm test", () => {
  let project: string;

  function write(path: string, content: string): void {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    writeFileSync(join(project, path), content);
  }

  function add(name: string, test: string): void {
    write(`test/${name}.test.ts`, test);
  }

  function run(exitCode: number, line = "test"): string {
    const args = ["scripts/run.mjs", ...line.split(" ")];
    const options = { cwd: project, encoding: "utf8", env: { PATH: process.env["PATH"] } } as const;
    const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
    assert.equal(status, exitCode, stdout + stderr);
    return stdout + stderr;
  }

  function assertJobs(count: number): void {
    let running = 0;
    const marks = readFileSync(join(project, "jobs"), "utf8");
    const counts = Array.from(marks, (mark) => (running += mark === "(" ? 1 : -1));
    assert.equal(counts.length, 2 * count);
    assert.ok(Math.max(...counts) <= Math.max(2, availableParallelism()), marks);
  }

  beforeEach(async () => {
    project = (await temporaryFolder()).path;
    for (const path of ["scripts", ".mocharc.json"]) {
      cpSync(join(packageFolder(), path), join(project, path), { recursive: true });
    }
    for (const path of tools) write(`node_modules/${path}`, job);
    write("scripts/check-protos.mjs", job);
    write("node_modules/wireit/bin/wireit.js", "");
    symlinkSync(join(packageFolder(), "node_modules/mocha"), join(project, "node_modules/mocha"));
    for (const path of ["", "node_modules/."]) write(`${path}package-lock.json`, '{"packages":{}}');
    const slow = { selected: [], deleted: [] };
    const suites = { slow, everyLanding: [], always: [], alone: ["timely"] };
    write("test/suites.json", JSON.stringify(suites));
    const times = { "test/selected.slow.test.ts": 1_680, "test/deleted.slow.test.ts": 1 };
    write("test/times.json", JSON.stringify(times));
    for (const name of ["a", "b", "c"]) {
      add(name, `it("passes", () => { console.log("chatter"); return ${job}; });`);
    }
    add("selected.slow", 'it("is selected", () => {});');
    add("unlisted.slow", 'it("precedes a landing", () => {});');
  });

  afterEach(() => {
    rmSync(project, { recursive: true });
  });

  it("prints only progress and a summary, and runs one job for each core", () => {
    const printed = run(0);

    assert.match(printed, /3 of 3 files, 3 tests passed\n[^]*\n3 passed, 0 failed\n$/);
    assert.doesNotMatch(printed, /chatter|passes/);
    assertJobs(3);
  });

  it("leaves the static checks to npm run lint, which runs no test", () => {
    assert.match(run(0, "lint"), /\n6 passed, 0 failed\n$/);
    assertJobs(6);
  });

  it("has npm run lint print a failed check whole", () => {
    const check = `console.log("x".repeat(100_000) + "check's end"); process.exitCode = 1;`;
    write("scripts/check-protos.mjs", check);

    assert.match(run(1, "lint"), /check's end[^]*\n5 passed, 1 failed\n$/);
  });

  it("prints a failure whole, with its cause and the test's own output", () => {
    const long = '"x".repeat(100_000)';
    const error = `new Error(${long} + "test's end", { cause: new Error("the cause") })`;
    add("d", `before(() => { console.log("seed 7"); throw ${error}; }); it("a", () => {});`);
    add("crash", 'it("a", () => process.kill(process.pid, "SIGKILL"));');

    const printed = run(1);

    for (const part of [
      "test's end",
      "the cause",
      "seed 7",
      "test/crash.test.ts",
      "3 passed, 2 failed",
    ]) {
      assert.ok(printed.includes(part), part);
    }
  });

  it("fails a test that is skipped, or that starts an installed program", () => {
    add("d", 'it("skips", function () { this.skip(); });');
    for (const method of ["exec", "execSync", "execFile", "spawnSync", "execFileSync"]) {
      add(method, `it("starts", () => { require("child_process").${method}("true"); });`);
    }

    assert.match(run(1), /this test starts true\. Name its file[^]*3 passed, 6 failed\n$/);
  });

  it("records the times of the slow files that exist, and of no other", () => {
    run(0, "slow --record");

    const times = JSON.parse(readFileSync(join(project, "test/times.json"), "utf8")) as object;
    assert.deepEqual(Object.keys(times), [
      "test/selected.slow.test.ts",
      "test/unlisted.slow.test.ts",
    ]);
  });

  it("runs no other file beside one that must run alone", () => {
    for (const name of ["timely-a", "timely-b"]) add(`${name}.slow`, `it("runs", () => ${job});`);
    add("other.slow", 'it("runs", () => require("fs").appendFileSync("jobs", "other"));');

    assert.match(run(0, "slow"), /\n5 passed, 0 failed\n$/);
    assert.equal(readFileSync(join(project, "jobs"), "utf8"), "()()other");
  });

  it("leaves CI each slow file that is not listed, beside a selection that fills its own budget", () => {
    const git = (line: string) => spawnSync("git", line.split(" "), { cwd: project });
    git("init");
    git("-c user.name=test -c user.email=test@example.com commit --allow-empty --no-gpg-sign -m a");

    assert.match(run(0, "slow --ci"), /✔ precedes a landing[^]*\n2 passed, 0 failed\n$/);
  });
});
