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

const { slow, ...lists } = JSON.parse(read("suites.json")) as Record<string, string[]> & {
  slow: Record<string, string[]>;
};
const times = JSON.parse(read("times.json")) as Record<string, number>;

describe("the tiers of tests", () => {
  it("have each test file exactly once, the longest first", () => {
    const { first, second } = script.tiers();

    assert.deepEqual([...first, ...second].sort(), testFiles.map((name) => `test/${name}`).sort());
    for (const tier of [first, second]) {
      const seconds = tier.map((path) => times[path] ?? 0);
      assert.notEqual(seconds[0], 0);
      assert.deepEqual(
        seconds,
        seconds.toSorted((one, other) => other - one),
      );
    }
  });

  it("are chosen by prefixes in test/suites.json that each match a file", () => {
    const prefixes = [...Object.keys(slow), ...Object.values(lists).flat()];
    const isUnused = (prefix: string) => !testFiles.some((name) => name.startsWith(prefix));

    assert.deepEqual(prefixes.filter(isUnused), []);
  });

  it("name sources that exist for each file from which CI selects", () => {
    const isUnused = (prefix: string) => {
      const [, parent = "", start = ""] = /^(.*\/)?(.*)$/.exec(prefix) ?? [];
      return !readdirSync(join(packageFolder(), parent)).some((name) => name.startsWith(start));
    };
    const hasNone = (file: string) =>
      Object.entries(slow).every(
        ([prefix, own]) => !file.startsWith(`test/${prefix}`) || own.length === 0,
      );

    assert.deepEqual(Object.values(slow).flat().filter(isUnused), []);
    assert.deepEqual(
      script
        .slowFiles()
        .map(({ path }) => path)
        .filter(hasNone),
      [],
    );
  });

  it("record no times from a part of a file's tests", () => {
    for (const tier of [["test"], ["slow"], ["file", "test/scripts/tiers.test.ts"]]) {
      const args = ["scripts/run.mjs", ...tier, "--record", "--grep", "no such test"];

      const { status, stderr } = spawnSync(process.execPath, args, { cwd: packageFolder() });

      assert.equal(status, 2);
      assert.match(String(stderr), /^--record needs the time of whole files/);
    }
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
