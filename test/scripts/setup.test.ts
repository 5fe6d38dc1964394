// The build, with the real npm, Wireit and esbuild, in a small project that has our scripts.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

const runScript = join(packageFolder(), "scripts/run.mjs");

/** A build step that records its run and writes one output. */
function step(name: string, output: string): string {
  return `import fs from "node:fs";
    fs.appendFileSync("steps", "${name} ");
    fs.mkdirSync("${dirname(output)}", { recursive: true });
    fs.writeFileSync("${output}", "");`;
}

describe("the build", () => {
  let project: string;

  before(() => {
    project = mkdtempSync(join(tmpdir(), "holdfast-setup-"));
    for (const file of [
      "package.json",
      "scripts/run.mjs",
      "scripts/setup.mjs",
      "scripts/compile.mjs",
    ]) {
      cpSync(join(packageFolder(), file), join(project, file));
    }
    write("scripts/generate-types.mjs", step("generate", "src/generated/internal.js"));
    write("scripts/bundle.mjs", step("bundle", "dist/bundled/program.js"));
    write("node_modules/typescript-native/bin/tsc", "");
    write("node_modules/vite/bin/vite.js", "");
    for (const name of ["esbuild", "wireit"]) {
      mkdirSync(dirname(join(project, "node_modules", name)), { recursive: true });
      symlinkSync(join(packageFolder(), "node_modules", name), join(project, "node_modules", name));
    }
    const packages = {
      "": {},
      "node_modules/other-platform": { version: "2.0.0", optional: true },
    };
    write("package-lock.json", JSON.stringify({ packages }));
    write("node_modules/.package-lock.json", JSON.stringify({ packages: {} }));
    write("src/one.ts", "export const one: number = 1;");
    write("src/two.ts", "");
    write(
      "src/cli/main.ts",
      '#!/usr/bin/env node\nimport { one } from "../one.ts"; console.log(one);',
    );
  });

  after(() => {
    rmSync(project, { recursive: true });
  });

  it("does each step once, in order, and then nothing", () => {
    assert.equal(build(), "generate bundle ");
    assert.equal(build(), "");
  });

  it("copies the generated codecs and links the command", () => {
    assert.ok(existsSync(join(project, "dist/src/generated/internal.js")));
    assert.equal(spawnSync(join(project, "node_modules/.bin/holdfast")).stdout.toString(), "1\n");
  });

  for (const [what, path, redone] of [
    ["a source", "src/two.ts", "bundle "],
    ["a new source", "src/three.ts", "bundle "],
    ["a test", "test/one.test.ts", ""],
    ["a contract", "proto/a.proto", "generate "],
  ] as const) {
    it(`sees ${what}`, () => {
      write(path, "export const changed = 1;");

      assert.equal(build(), redone);
    });
  }

  it("is brought up to date before a single test file runs, also one of a unit folder", () => {
    cpSync(join(packageFolder(), "scripts"), join(project, "scripts"), {
      recursive: true,
      force: false,
      filter: (path) => !path.endsWith(".ts"),
    });
    write("test/suites.json", JSON.stringify({ fast: ["base/"] }));
    write("test/times.json", "{}");
    write("node_modules/mocha/bin/mocha.js", step("mocha", "dist/results"));
    write("src/generated/public-contract.ts", "");
    build();
    write("src/two.ts", "export const changed = 2;");
    write("steps", "");

    spawnSync(process.execPath, ["scripts/run.mjs", "file", "test/base/one.test.ts"], {
      cwd: project,
    });

    assert.equal(readFileSync(join(project, "steps"), "utf8"), "bundle mocha ");
  });

  it("sees missing output", () => {
    for (const path of ["dist", "src/generated"]) rmSync(join(project, path), { recursive: true });

    assert.equal(build(), "generate bundle ");
  });

  it("replaces output that is newer than its source but was made from another", () => {
    write("src/one.ts", "export const one = 2;");
    write("dist/src/one.js", "export const one = 1;");
    build();

    assert.equal(spawnSync(join(project, "node_modules/.bin/holdfast")).stdout.toString(), "2\n");
  });

  it("compiles `using` so that a loop survives an error that it has caught", () => {
    write(
      "test/loop.ts",
      `for (const round of [1, 2]) {
        try {
          using resource = { [Symbol.dispose]() {} };
          if (round === 1) throw new Error();
        } catch {
          console.log("round", round, "failed");
        }
      }`,
    );
    build();

    const { stdout } = spawnSync(process.execPath, [join(project, "dist/test/loop.js")]);
    assert.equal(stdout.toString(), "round 1 failed\n");
  });

  it("removes the output of a source that is gone", () => {
    rmSync(join(project, "src/two.ts"));
    build();

    assert.ok(existsSync(join(project, "dist/src/one.js")));
    assert.ok(!existsSync(join(project, "dist/src/two.js")));
    assert.ok(existsSync(join(project, "dist/src/generated/internal.js")));
  });

  it("shows what the compiler said, fails, and tries again the next time", () => {
    write("src/one.ts", "const = wrong");

    for (const { status, stderr } of [setUp(), setUp()]) {
      assert.equal(status, 1);
      assert.match(stderr, /src\/one\.ts:1:6: ERROR[^]*The build failed\.\n$/);
    }
    write("src/one.ts", "");
    assert.equal(build(), "bundle ");
  });

  it("is not replaced by a command that runs inside another", () => {
    write("scripts/docs.ts", 'console.log("as built");');
    write(
      "test/long/main.ts",
      `import { execSync } from "node:child_process";
      execSync("echo > scripts/docs.ts; npm run --silent docs", { stdio: "inherit" });`,
    );
    const run = (script: string) =>
      spawnSync("npm", ["run", "--silent", script], { cwd: project, encoding: "utf8" }).stdout;

    assert.equal(run("test:long"), "as built\n");
    assert.equal(run("docs"), "");
  });

  it("installs when the lock file asks for another version", () => {
    const packages = { "": {}, "node_modules/one": { version: "1.0.1" } };
    write("package-lock.json", JSON.stringify({ packages }));
    write("npm.js", step("npm", "installed").replace('"npm "', "`npm ${process.argv[2]} `"));

    setUp({ npm_execpath: join(project, "npm.js") });

    assert.equal(readFileSync(join(project, "steps"), "utf8"), "npm ci generate bundle ");
  });

  function setUp(variables = {}) {
    write("steps", "");
    return spawnSync(process.execPath, ["scripts/run.mjs", "setup"], {
      cwd: project,
      encoding: "utf8",
      env: { ...process.env, ...variables },
    });
  }

  /** The steps that ran. */
  function build(): string {
    const { status, stderr } = setUp();
    assert.equal(status, 0, stderr);
    return readFileSync(join(project, "steps"), "utf8");
  }

  function write(path: string, content: string): void {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    writeFileSync(join(project, path), content);
  }
});

describe("npm test", () => {
  it("repeats what failed, then counts", () => {
    const results = [
      { name: "lint", passes: 1 },
      { name: "tests", passes: 5, failures: 1, pending: 2, failed: ["a test\nits error"] },
    ];
    const program = `import { conclude } from "./scripts/check.mjs";
      process.exitCode = conclude(${JSON.stringify(results)});`;

    const { status, stdout } = spawnSync(process.execPath, ["--input-type=module", "-e", program], {
      cwd: packageFolder(),
      encoding: "utf8",
    });

    assert.equal(status, 1);
    assert.equal(stdout, "\n✗ tests\na test\nits error\n\n6 passed, 1 failed, 2 skipped\n");
  });
});

describe("run.mjs", () => {
  it("names its commands to a person who mistypes one", () => {
    const { status, stderr } = spawnSync(process.execPath, [runScript, "begin"], {
      encoding: "utf8",
    });

    assert.equal(status, 2);
    assert.equal(
      stderr,
      'There is no command "begin". There are: ' +
        "setup, package, start, stop, status, test, slow, fast, file, lint, campaign, bench, docs, long, check-history.\n",
    );
  });

  it("names the campaigns to a person who mistypes one", () => {
    const { status, stderr } = spawnSync(process.execPath, [runScript, "campaign", "modle"]);

    assert.equal(status, 2);
    assert.match(stderr.toString(), /^Usage: npm run campaign -- NAME[^]* model, /);
  });
});
