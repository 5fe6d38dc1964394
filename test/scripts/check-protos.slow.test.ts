// The static check of proto/ finds planted mistakes, in a copy that has no Git history.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

describe("check-protos", () => {
  let cwd: string;

  beforeEach(() => {
    cwd = mkdtempSync(join(tmpdir(), "holdfast-protos-"));
    cpSync(join(packageFolder(), "proto"), join(cwd, "proto"), { recursive: true });
  });

  afterEach(() => {
    rmSync(cwd, { recursive: true });
  });

  function plant(file: string, find: RegExp, replacement: string): void {
    const path = join(cwd, "proto/holdfast", file);
    writeFileSync(path, readFileSync(path, "utf8").replace(find, replacement));
  }

  function failure(): string {
    const script = join(packageFolder(), "scripts/check-protos.mjs");
    const run = spawnSync(process.execPath, [script], { cwd, encoding: "utf8" });
    assert.equal(run.status, 1);
    return run.stdout + run.stderr;
  }

  it("rejects renumbered stored fields and a removed RPC", () => {
    plant("internal/v1/records.proto", /cluster_id = 1;/, "cluster_id = 99;");
    plant("records/v1/keys.proto", / = 1;/, " = 99;");
    plant("v1/changes.proto", /rpc ListFolder.*/, "");

    const output = failure();

    assert.match(output, /"cluster_id" on message "IdentityRow" was deleted/);
    assert.match(output, /records\/v1\/keys\.proto.*field "1".*was deleted/);
    assert.match(output, /RPC "ListFolder" on service "Changes" was deleted/);
  });

  it("rejects a missing import, which protobufjs tolerates", () => {
    plant("internal/v1/link.proto", /^import .*/m, "");
    assert.match(failure(), /link\.proto.*PurgedItem/);
  });

  it("lints a new field, which is no breaking change", () => {
    plant("v1/watch.proto", /^message .*\{$/m, "$& optional bool newField = 99;");
    assert.match(failure(), /"newField" should be lower_snake_case/);
  });
});
