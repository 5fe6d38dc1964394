// The examples of docs/guides/client.md: each is a whole program, whose types are checked and which
// is run, in order, against a real region; what it prints is what the page says that it prints.
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { storeAll } from "../support/defined-environment.ts";
import { TestRegion } from "../system/test-region.ts";
import { hangMs } from "../support/waiting.ts";

interface Example {
  readonly heading: string;
  readonly program: string;
  readonly prints: string;
}

const run = promisify(execFile);
const folder = join(packageFolder(), ".setup/readme-examples");
const client = join(packageFolder(), "dist/client/client");
const examples = examplesIn(readFileSync(join(packageFolder(), "docs/guides/client.md"), "utf8"));
const files = examples.map((_, at) => join(folder, `example-${at}.mts`));

describe("the client's page of the manual", () => {
  let region: TestRegion;

  before(async () => {
    mkdirSync(folder, { recursive: true });
    for (const [at, file] of files.entries()) writeFileSync(file, examples[at]?.program ?? "");
    region = await TestRegion.shared();
    using administrator = new HoldfastClient(optionsFromEnvironment(region.environment));
    await storeAll(administrator, {
      "blog/shared/DB_URL": "postgres://{{holdfast:./DB_HOST}}/blog",
      "blog/prod/DB_HOST": "db.internal",
      "blog/prod/.environment": { include: ["blog/shared/"] },
    });
  });

  after(async () => {
    await region[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });

  it("has an example for everything it tells of", () => {
    assert.deepEqual(
      examples.map(({ heading }) => heading),
      [
        "Connect",
        "Write and read",
        "Batch reads",
        "Pagination",
        "Errors and retries",
        "Cache",
        "Read an environment",
        "Refresh after a rotation",
        "Watch",
      ],
    );
  });

  it("names the package as it is published", () => {
    const { exports } = JSON.parse(readFileSync(join(packageFolder(), "package.json"), "utf8")) as {
      readonly exports: Readonly<Record<string, { readonly import: { readonly default: string } }>>;
    };

    assert.equal(exports["./client"]?.import.default, "./dist/client/client.js");
    for (const { program } of examples) assert.match(program, /from "holdfast\/client";/);
  });

  it("has examples whose types are right", () => {
    assert.deepEqual(compile(files), { status: 0, stdout: "" });
  });

  for (const [at, { heading, prints }] of examples.entries()) {
    it(`shows a program that runs: ${heading}`, async () => {
      const file = join(folder, `example-${at}.mjs`);
      const built = readFileSync(file, "utf8");
      writeFileSync(file, built.replace('"holdfast/client"', JSON.stringify(`${client}.js`)));

      const { stdout, stderr } = await run(process.execPath, [file], {
        env: { PATH: process.env["PATH"], ...region.environment },
        timeout: hangMs,
      });

      assert.equal(stdout, prints);
      assert.equal(stderr, "");
    });
  }
});

/** Every block of TypeScript, the heading above it, and the block of text below it. */
function examplesIn(page: string): readonly Example[] {
  return page.split(/^## /m).flatMap((section) => {
    const [, program] = /^```ts\n(.*?)^```$/ms.exec(section) ?? [];
    const [, prints = ""] = /^```text\n(.*?)^```$/ms.exec(section) ?? [];
    const [heading = ""] = section.split("\n");
    return program === undefined ? [] : [{ heading, program, prints }];
  });
}

/** Makes a program that Node runs beside each file, and says what is wrong with any. */
function compile(programs: readonly string[]): { status: number | null; stdout: string } {
  const compilerOptions = {
    target: "es2025",
    lib: ["es2025", "esnext.disposable"],
    module: "nodenext",
    paths: { "holdfast/client": [`${client}.d.ts`] },
    typeRoots: [join(packageFolder(), "node_modules/@types")],
    types: ["node"],
    strict: true,
    exactOptionalPropertyTypes: true,
    noUncheckedIndexedAccess: true,
    skipLibCheck: true,
  };
  writeFileSync(
    join(folder, "tsconfig.json"),
    JSON.stringify({ compilerOptions, files: programs }),
  );
  const compiler = join(packageFolder(), "node_modules/typescript-native/bin/tsc");
  const { status, stdout } = spawnSync(process.execPath, [compiler, "-p", folder]);
  return { status, stdout: stdout.toString() };
}
