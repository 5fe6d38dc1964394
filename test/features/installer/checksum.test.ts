// install.sh with a stand-in for curl. script.slow.test.ts runs it against a real node.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../../src/base/package-folder.ts";
import { fillScript } from "../../../src/features/installer/script.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const version = "1.2.3";
const offered = `#!/bin/sh\n: >ran\necho ${version}\n`;
const tools = {
  curl: 'until [ "$1" = --output ]; do shift; done; printf %s "$DOWNLOAD" >"$2"; echo 200',
  uname: '[ "$1" = -s ] && echo Linux || echo x86_64',
  ldd: "echo glibc",
};

async function install(download: string) {
  await using home = await temporaryFolder();
  for (const [name, body] of Object.entries(tools)) {
    writeFileSync(join(home.path, name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  }
  const template = readFileSync(join(packageFolder(), "src/features/installer/install.sh"), "utf8");
  const file = { platform: "linux-x64", checksum: hash("sha256", offered), name: "holdfast-x64" };
  const files = [{ ...file, bytes: offered.length }];
  const { status, stderr } = spawnSync("sh", ["-s", "--", "--prefix", "local"], {
    input: fillScript(template, { version, server: "https://127.0.0.1", grpcPort: 1, files }),
    cwd: home.path,
    env: { HOME: home.path, PATH: `${home.path}:/usr/bin:/bin`, DOWNLOAD: download },
    encoding: "utf8",
  });
  const exists = (path: string): boolean => existsSync(join(home.path, path));
  return { status, stderr, hasRun: exists("ran"), isInstalled: exists("local/bin/holdfast") };
}

describe("the installer's checksum", () => {
  it("lets the offered file be installed", async () => {
    const outcome = await install(offered);

    assert.deepEqual(outcome, { status: 0, stderr: "", hasRun: true, isInstalled: true });
  });

  it("keeps a changed file from running and from being installed", async () => {
    const { stderr, ...outcome } = await install(`${offered}# changed\n`);

    assert.deepEqual(outcome, { status: 1, hasRun: false, isInstalled: false });
    assert.match(stderr, /holdfast-x64 has the wrong checksum/);
  });
});
