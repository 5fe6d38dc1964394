// The repository's workflows for GitHub. No test can run them, so they must stay thin.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { parse } from "yaml";
import { packageFolder } from "../../src/base/package-folder.ts";
import { platformProgram } from "../support/kube-apiserver.ts";

interface Workflow {
  readonly jobs: Readonly<Record<string, { readonly steps: readonly { readonly run?: string }[] }>>;
}

const folder = join(packageFolder(), ".github/workflows");
const files = readdirSync(folder).map((name) => join(folder, name));

/** For each script that a workflow may call: the file that calls it in the tests, and how. */
const callers: Readonly<Record<string, readonly [file: string, call: RegExp]>> = {
  // This script is what runs the tests.
  ".ci/run": [".ci/run", /^npm test /m],
  ".ci/audit": ["test/scripts/audit.slow.test.ts", /"\.ci\/audit"/],
  "npm pack": ["test/support/installed-package.ts", /npm\(checkout, \["pack"/],
  "npm run package": ["test/support/built-executable.ts", /"npm", \["run", "package"/],
  "docker build": ["test/cluster/container-image.slow.test.ts", /"cluster\/container"/],
};

function findScripts(file: string): string[] {
  const { jobs } = parse(readFileSync(file, "utf8")) as Workflow;
  const lines = Object.values(jobs).flatMap(({ steps }) => steps.flatMap(({ run }) => run ?? []));
  const script =
    /\bnp[mx] (?:run )?\S+|docker build|(?:\.ci|scripts)\/\S+|\S+\.(?:sh|[cm]?[jt]s)\b/g;
  return lines.join("\n").match(script) ?? [];
}

describe("the workflows for GitHub", () => {
  it("pass actionlint", function () {
    const actionlint = platformProgram(this, "actionlint");

    const { status, stdout, stderr } = spawnSync(actionlint, files, { encoding: "utf8" });

    assert.equal(status, 0, stdout + stderr);
  });

  it("call only scripts that the tests also call", () => {
    assert.deepEqual(new Set(files.flatMap(findScripts)), new Set(Object.keys(callers)));
    for (const [file, call] of Object.values(callers)) {
      assert.match(readFileSync(join(packageFolder(), file), "utf8"), call);
    }
  });
});
