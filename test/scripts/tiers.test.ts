import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

const folder = join(packageFolder(), "test");
const read = (name: string) => readFileSync(join(folder, name), "utf8");
const sources = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) =>
  name.endsWith(".ts"),
);
const testFiles = sources.filter((name) => name.endsWith(".test.ts"));

describe("the tiers of tests", () => {
  it("have each test file exactly once, the longest first", () => {
    const program = `import { tiers } from "./scripts/check.mjs"; console.log(JSON.stringify(tiers()));`;
    const printed = execFileSync(process.execPath, ["--input-type=module", "-e", program], {
      cwd: packageFolder(),
      encoding: "utf8",
    });

    const { first, second } = JSON.parse(printed) as Record<"first" | "second", string[]>;
    const compiled = testFiles.map((name) => `dist/test/${name.replace(/ts$/, "js")}`);
    assert.deepEqual([...first, ...second].sort(), compiled.sort());
    assert.equal(first[0], "dist/test/front-door/readme.test.js");
    assert.equal(second[0], "dist/test/system/server-command.test.js");
  });

  it("are chosen by prefixes that each match a file", () => {
    const prefixes = Object.values(
      JSON.parse(read("suites.json")) as Record<string, string[]>,
    ).flat();
    const isUnused = (prefix: string) => !testFiles.some((name) => name.startsWith(prefix));

    assert.deepEqual(prefixes.filter(isUnused), []);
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
