import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { platformProgram } from "../support/kube-apiserver.ts";

describe("the GitHub Actions recipe", () => {
  it("passes actionlint, which would find a misspelled permission", function () {
    const actionlint = platformProgram(this, "actionlint");
    const page = readFileSync(join(packageFolder(), "docs/guides/integrations.md"), "utf8");
    const [workflow = ""] = /^name: Deploy$.*?(?=^```)/ms.exec(page) ?? [];
    const lint = (input: string) => spawnSync(actionlint, ["-"], { input, encoding: "utf8" });

    const { status, stdout } = lint(workflow);

    assert.deepEqual({ status, stdout }, { status: 0, stdout: "" });
    assert.match(lint(workflow.replace("id-token", "idtoken")).stdout, /unknown permission/);
  });
});
