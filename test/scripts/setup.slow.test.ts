// The build, with the real npm, Wireit and Mocha, in a small project that has our scripts.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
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
    for (const path of ["package.json", ".mocharc.json", "scripts"]) {
      cpSync(join(packageFolder(), path), join(project, path), { recursive: true });
    }
    write("scripts/generate-types.mjs", step("generate", "src/generated/internal.js"));
    write("scripts/bundle.mjs", step("bundle", "dist/bundled/program.js"));
    write("test/suites.json", "{}");
    write("test/times.json", "{}");
    write("node_modules/typescript-native/bin/tsc", "");
    write("node_modules/vite/bin/vite.js", "");
    for (const name of ["mocha", "wireit"]) {
      mkdirSync(dirname(join(project, "node_modules", name)), { recursive: true });
      symlinkSync(join(packageFolder(), "node_modules", name), join(project, "node_modules", name));
    }
    const packages = {
      "": {},
      "node_modules/other-platform": { version: "2.0.0", optional: true },
    };
    write("package-lock.json", JSON.stringify({ packages }));
    write("node_modules/.package-lock.json", JSON.stringify({ packages: {} }));
    write("src/two.ts", "");
  });

  after(() => {
    rmSync(project, { recursive: true });
  });

  it("does each step once, in order, and then nothing", () => {
    assert.equal(build(), "generate bundle ");
    assert.equal(build(), "");
  });

  it("links the command", () => {
    const link = join(project, "node_modules/.bin/holdfast");

    assert.equal(readlinkSync(link), "../../dist/src/cli/main.js");
  });

  for (const [what, path, redone] of [
    ["a source", "src/two.ts", "bundle "],
    ["a new source", "src/three.ts", "bundle "],
    ["a test", "test/one.test.ts", ""],
    ["a contract", "proto/a.proto", "generate bundle "],
  ] as const) {
    it(`sees ${what}`, () => {
      write(path, "export const changed = 1;");

      assert.equal(build(), redone);
    });
  }

  for (const [what, body, steps] of [
    ["needs no build", "", "test "],
    ["names a built file", 'String("dist/bundled/program.js");', "bundle test "],
    ["starts a program", 'execFileSync(process.execPath, ["--version"]);', "bundle test "],
  ] as const) {
    for (const runner of [["node_modules/mocha/bin/mocha.js"], ["scripts/run.mjs", "file"]]) {
      it(`does "${steps.trim()}" after a change if ${runner.join(" ")} runs a test that ${what}`, () => {
        build();
        write("src/two.ts", `// ${what} ${runner.join()}`);

        const { status, stderr } = runTest(runner, body);

        assert.equal(status, 0, stderr);
        assert.equal(readFileSync(join(project, "steps"), "utf8"), steps);
      });
    }
  }

  it("generates the types before any test", () => {
    write("proto/a.proto", "// Changed.");

    runTest(["node_modules/mocha/bin/mocha.js"], "");

    assert.equal(readFileSync(join(project, "steps"), "utf8"), "generate test ");
  });

  it("sees missing output", () => {
    for (const path of ["dist", "src/generated"]) rmSync(join(project, path), { recursive: true });

    assert.equal(build(), "generate bundle ");
  });

  it("shows what a step said, fails, lets no test go on, and tries again the next time", () => {
    write("scripts/bundle.mjs", 'throw new Error("the reason");');
    const catching = 'try { execFileSync(process.execPath, ["--version"]); } catch {}';

    for (const { status, stderr } of [setUp(), runTest(["scripts/run.mjs", "file"], catching)]) {
      assert.equal(status, 1);
      assert.match(stderr, /the reason[^]*The build failed\.\n$/);
    }
    assert.equal(readFileSync(join(project, "steps"), "utf8"), "");
    write("scripts/bundle.mjs", step("bundle", "dist/bundled/program.js"));
    assert.equal(build(), "bundle ");
  });

  it("is not replaced by a command that runs inside another", () => {
    write("scripts/docs.ts", "");
    write(
      "test/long/main.ts",
      `import { execSync } from "node:child_process";
      execSync("echo > src/two.ts; npm run --silent docs");`,
    );
    const stepsOf = (script: string) => {
      write("steps", "");
      assert.equal(spawnSync("npm", ["run", script], { cwd: project }).status, 0);
      return readFileSync(join(project, "steps"), "utf8");
    };

    assert.equal(stepsOf("test:long"), "");
    assert.equal(stepsOf("docs"), "bundle ");
  });

  it("installs when the lock file asks for another version", () => {
    const packages = { "": {}, "node_modules/one": { version: "1.0.1" } };
    write("package-lock.json", JSON.stringify({ packages }));
    write("npm.js", step("npm", "installed").replace('"npm "', "`npm ${process.argv[2]} `"));

    setUp({ npm_execpath: join(project, "npm.js") });

    assert.equal(readFileSync(join(project, "steps"), "utf8"), "npm ci generate bundle ");
  });

  function runTest(runner: readonly string[], body: string) {
    write(
      "test/one.test.ts",
      `import { execFileSync } from "node:child_process";
      import { appendFileSync } from "node:fs";
      it("runs", (): void => { ${body} appendFileSync("steps", "test "); });`,
    );
    write("steps", "");
    const options = { cwd: project, encoding: "utf8" } as const;
    return spawnSync(process.execPath, [...runner, "test/one.test.ts"], options);
  }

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
        "setup, package, start, stop, status, test, slow, file, lint, campaign, bench, docs, long, check-history.\n",
    );
  });

  it("names the campaigns to a person who mistypes one", () => {
    const { status, stderr } = spawnSync(process.execPath, [runScript, "campaign", "modle"]);

    assert.equal(status, 2);
    assert.match(stderr.toString(), /^Usage: npm run campaign -- NAME[^]* model, /);
  });
});
