import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

describe("the counting reporter", () => {
  let folder: string;

  before(() => {
    folder = mkdtempSync(join(tmpdir(), "holdfast-reporter-"));
  });
  after(() => {
    rmSync(folder, { recursive: true });
  });

  function run(
    test: string,
    ...args: string[]
  ): { status: number | null; said: string; counts: unknown } {
    const [file, counts] = [join(folder, "one.cjs"), join(folder, "counts")];
    writeFileSync(file, test);
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      [
        join(packageFolder(), "node_modules/mocha/bin/mocha.js"),
        ...["--no-config", "--reporter", join(packageFolder(), "scripts/counting-reporter.mjs")],
        ...["--reporter-option", `counts=${counts},patience=100`, file, ...args],
      ],
      { encoding: "utf8", env: { ...process.env, TEST_TIMES_FILE: join(folder, "times") } },
    );
    return {
      status,
      said: stdout + stderr,
      counts: JSON.parse(readFileSync(counts, "utf8")) as unknown,
    };
  }

  it("writes down how many passed, failed and were left out", () => {
    const { status, counts } = run('it("a", () => {}); it("b", () => { throw 1; }); it("c");');

    assert.equal(status, 1);
    const { failed, ...numbers } = counts as { failed: string[] };
    assert.deepEqual(numbers, { passes: 1, failures: 1, pending: 1 });
    assert.match(failed.join(), /^b\nError: the number 1 was thrown/);
  });

  it("prints why a test failed before the next one runs", () => {
    const { said } = run('it("a", () => { throw new Error("why"); }); it("later", () => {});');

    assert.match(said, /^ {2}! a\n {2}! Error: why\n[^]*later/m);
  });

  it("runs the other files after a suite has bailed", () => {
    const others = [1, 2, 3, 4, 5, 6].map((number) => join(folder, `other-${number}.cjs`));
    for (const file of others) writeFileSync(file, 'it("c", (done) => setTimeout(done, 200));');
    const suite = 'this.bail(true); it("a", () => { throw 1; }); it("b", () => {});';

    const { counts } = run(`describe("s", function () { ${suite} });`, "-p", "-j2", ...others);

    const { passes, failures } = counts as Record<string, number>;
    assert.deepEqual([passes, failures], [others.length, 1]);
  });

  it("gives the time of a file in a worker, with its loading and its hooks", () => {
    // The file moves the clock that measures it.
    const test = `let now = performance.now() + 1e6; performance.now = () => now;
      before(() => { now += 2e6; }); it("a", () => {}); after(() => { now += 4e6; });`;
    const ui = join(packageFolder(), "scripts/hooks-by-file.cjs");

    const { said, counts } = run(test, "--ui", ui, "-p", "-j2");

    assert.match(said, /^ +7\d{3}\.\d s .*one\.cjs$/m);
    assert.match(JSON.stringify(counts), /"seconds":\{"[^"]*one\.cjs":7\d{3}\b/);
  });

  it("ends a process that does not end by itself, and says what is open", () => {
    const { status, said } = run(
      'it("a", () => { require("node:net").createServer().listen(); });',
    );

    assert.equal(status, 1);
    assert.match(said, /does not end\. Open: .*TCPServerWrap/);
  });
});
