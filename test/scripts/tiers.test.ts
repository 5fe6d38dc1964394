import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import * as script from "../../scripts/test-files.mjs";
import { packageFolder } from "../../src/base/package-folder.ts";

const folder = join(packageFolder(), "test");
const read = (name: string) => readFileSync(join(folder, name), "utf8");
const sources = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) =>
  name.endsWith(".ts"),
);
const testFiles = sources.filter((name) => name.endsWith(".test.ts"));

describe("the tiers of tests", () => {
  it("have each test file exactly once", () => {
    const { first, second } = script.tiers();

    assert.deepEqual([...first, ...second].sort(), testFiles.map((name) => `test/${name}`).sort());
  });

  it("start the slow files from which CI selects with the longest", () => {
    const seconds = script.slowFiles().map((file) => file.seconds);

    assert.deepEqual(
      seconds,
      seconds.toSorted((one, other) => other - one),
    );
  });

  it("record no times from a part of a file's tests", () => {
    const args = ["scripts/run.mjs", "slow", "--record", "--grep", "no such test"];

    const { status, stderr } = spawnSync(process.execPath, args, { cwd: packageFolder() });

    assert.equal(status, 2);
    assert.match(String(stderr), /^--record needs the time of whole files/);
  });

  it("miss no suite in a file with another name", () => {
    const hasSuite = (name: string) => /^(describe\w*|it)\(/m.test(read(name));
    const others = sources.filter((name) => !testFiles.includes(name));

    assert.deepEqual(others.filter(hasSuite), ["console/screenshots.ts"]);
  });

  it("have no test with a timeout of its own", () => {
    assert.deepEqual(
      sources.filter((name) => /(this|\))\.timeout\(/.test(read(name))),
      [],
    );
  });
});
