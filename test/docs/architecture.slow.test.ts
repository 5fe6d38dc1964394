// The examples of adding an operation and a feature are applied to a copy of the source, and
// compiled.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { blocksOf } from "./code-blocks.ts";

const root = packageFolder();
const page = "docs/internals/architecture.md";

describe("the examples of adding an operation and a feature", () => {
  let copy: string;

  before(() => {
    copy = mkdtempSync(join(tmpdir(), "holdfast-example-"));
    for (const name of ["src", "proto", "package.json", "tsconfig.json"]) {
      cpSync(join(root, name), join(copy, name), { recursive: true });
    }
    symlinkSync(join(root, "node_modules"), join(copy, "node_modules"));
  });

  after(() => {
    rmSync(copy, { recursive: true });
  });

  function insertBefore(file: string, place: string, addition = ""): void {
    const text = readFileSync(join(copy, file), "utf8");
    assert.ok(text.includes(place), `${file} has "${place}"`);
    assert.notEqual(addition, "", `${page} has code for ${file}`);
    writeFileSync(
      join(copy, file),
      text.replace(place, () => `${addition}\n${place}`),
    );
  }

  function run(program: string, ...words: string[]): void {
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      [join(root, program), ...words],
      {
        encoding: "utf8",
      },
    );
    assert.equal(status, 0, stdout + stderr);
  }

  it("compile", () => {
    const [rpc, ...messages] = blocksOf(page, "proto").join("").split("\n\n");
    const [row, requirement, handler, command, feature = "", entry, ...others] = blocksOf(
      page,
      "ts",
    );
    assert.deepEqual(others, []);

    const proto = "proto/holdfast/v1/keys.proto";
    insertBefore(proto, "  // Creates an enabled key.", rpc);
    insertBefore(proto, "message CreateKeyRequest", messages.join("\n"));
    insertBefore("src/contract/operation-table.ts", "  DescribeKey:", row);
    insertBefore("src/core/services/keys/requirements.ts", "  DescribeKey:", requirement);
    insertBefore("src/core/services/keys/manage-keys.ts", "function keyView", handler);
    insertBefore("src/cli/commands/key.ts", '  command(\n    "key create"', command);

    mkdirSync(join(copy, "src/features/uptime"));
    writeFileSync(join(copy, "src/features/uptime/feature.ts"), feature);
    insertBefore("src/node/features.ts", "import { usage }", entry);
    insertBefore("src/node/features.ts", "] as const", "uptime,");

    run("scripts/generate-types.mjs", copy);
    run("node_modules/typescript-native/bin/tsc", "--project", copy);
  });
});
