// The audit of the shipped packages, with a local database of advisories that the test makes up.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { platformProgram } from "../support/kube-apiserver.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

describe("the audit of the shipped packages", () => {
  let PATH: string;

  before(function () {
    PATH = `${dirname(platformProgram(this, "osv-scanner"))}:${process.env["PATH"]}`;
  });

  /** Runs the audit as if every version of the package were vulnerable. */
  async function auditWithAdvisoryFor(name: string) {
    await using cache = await temporaryFolder();
    const database = join(cache.path, "osv-scanner/npm");
    mkdirSync(database, { recursive: true });
    const ranges = [{ type: "SEMVER", events: [{ introduced: "0" }] }];
    const advisory = {
      id: "TEST-0001",
      modified: "2020-01-01T00:00:00Z",
      affected: [{ package: { ecosystem: "npm", name }, ranges }],
    };
    writeFileSync(join(database, "TEST-0001.json"), JSON.stringify(advisory));
    spawnSync("python3", ["-m", "zipfile", "-c", "all.zip", "TEST-0001.json"], { cwd: database });
    const { status, stdout, stderr } = spawnSync(
      join(packageFolder(), ".ci/audit"),
      ["--offline"],
      {
        env: { ...process.env, PATH, OSV_SCANNER_LOCAL_DB_CACHE_DIRECTORY: cache.path },
        encoding: "utf8",
      },
    );
    return { status, printed: stdout + stderr };
  }

  for (const [kind, name] of [
    ["the server bundles", "zod"],
    ["the console bundles", "@tanstack/query-core"],
    ["npm installs", "classic-level"],
  ] as const) {
    it(`fails for a package that ${kind}`, async () => {
      const { status, printed } = await auditWithAdvisoryFor(name);

      assert.equal(status, 1, printed);
      assert.match(printed, RegExp(`TEST-0001 .* ${name} `));
    });
  }

  it("passes if only a tool of the build is vulnerable", async () => {
    const { status, printed } = await auditWithAdvisoryFor("prettier");

    assert.equal(status, 0, printed);
  });
});
