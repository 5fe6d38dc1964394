// The script's check of Node.js, which needs only `sh`. script.slow.test.ts runs the whole script.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../../src/base/package-folder.ts";

const script = readFileSync(join(packageFolder(), "src/features/installer/install.sh"), "utf8");
const [definition] = /^has_supported_node\(\) \{$.*?^\}$/ms.exec(script) ?? [];

function checkVersion(version: string): number | null {
  const program = `${definition}\nnode() { echo ${version}; }\nhas_supported_node`;
  return spawnSync("sh", ["-c", program]).status;
}

describe("the installer's check of Node.js", () => {
  for (const version of ["v8.17.0", "v20.20.2", "v24.11.0", "v25.9.0"]) {
    it(`rejects ${version}`, () => {
      assert.equal(checkVersion(version), 1);
    });
  }

  for (const version of ["v26.0.0", "v30.1.0"]) {
    it(`accepts ${version}`, () => {
      assert.equal(checkVersion(version), 0);
    });
  }
});
