// The shipped unit, as far as it can run without a service manager: systemd's own parser reads it,
// and its commands run with the variables that it and the manual set.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { blocksOf } from "../docs/code-blocks.ts";
import { ownHost } from "../release/initialized-node.ts";
import { installedFromTarball } from "../support/installed-package.ts";
import { requireProgram } from "../support/private-server.ts";
import { Machine } from "../support/server-machine.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { readSetting, unitFile } from "./unit-file.ts";

const execStart = readSetting("Service", "ExecStart");

function isRestartedAfter(exitCode: number): boolean {
  return !readSetting("Service", "RestartPreventExitStatus").split(" ").includes(String(exitCode));
}

describe("the service of the unit for systemd", () => {
  let folder: TemporaryFolder;
  let machine: Machine;

  before(async () => {
    folder = await temporaryFolder();
    chmodSync(folder.path, 0o755);
    machine = new Machine(join(folder.path, "home"), (await installedFromTarball()).bin);
    delete machine.environment["HOLDFAST_DEV"];
    await machine.output("mkdir backups");
    const setUp = blocksOf("docs/operate/deployment.md", "sh").join("");
    const [, envFile] = /holdfast\.env <<EOF\n(.*?)EOF/s.exec(setUp) ?? assert.fail(setUp);
    const assignments = `${readSetting("Service", "Environment")} ${envFile}`
      .replace("/var/lib/holdfast", machine.dataDir)
      .replaceAll("/etc/holdfast/keys", machine.keyFolder)
      .replace("/mnt/backups", join(machine.home, "backups"))
      .replace("10.0.0.11", ownHost());
    const variables = assignments
      .trim()
      .split(/\s+/)
      .map((each) => each.split("="));
    Object.assign(machine.environment, Object.fromEntries(variables));
  });

  after(async () => {
    await machine[Symbol.asyncDispose]();
    await folder[Symbol.asyncDispose]();
  });

  it("has no setting that systemd rejects or ignores", function () {
    const program = requireProgram(this, {
      places: ["/usr/bin/systemd-analyze"],
      install: "apt-get install systemd",
    });

    const args = ["verify", join(packageFolder(), unitFile)];
    const { status, stderr } = spawnSync(program, args, { encoding: "utf8" });

    assert.equal(status, 0, stderr);
    assert.doesNotMatch(stderr, /holdfast\.service/);
  });

  it("is restarted while its port is in use", async () => {
    const squatter = createServer().listen(7400, ownHost());
    await once(squatter, "listening");

    const { code, stderr } = await machine.run(execStart).finally(() => squatter.close());

    assert.match(stderr, /the port is in use/);
    assert.equal(isRestartedAfter(code), true, `exit code ${code}`);
  });

  for (const [mistake, message] of [
    ["HOLDFAST_ADVERTISE=0.0.0.0", /Expected an address that others can reach/],
    ["HOLDFAST_REGION=US", /region must be/],
  ] as const) {
    it(`is not restarted with ${mistake}`, async () => {
      const { code, stderr } = await machine.run(`${mistake} ${execStart}`);

      assert.match(stderr, message);
      assert.equal(isRestartedAfter(code), false, `exit code ${code}`);
    });
  }

  it("starts, survives a reload, and stops cleanly", async () => {
    const server = await machine.start(execStart).ready();

    const env = { MAINPID: String(server.child.pid) };
    execFileSync("sh", ["-c", readSetting("Service", "ExecReload")], { env });

    await machine.output(". /etc/holdfast/keys/admin.env && holdfast status");
    assert.equal(await server.stop(), 0);
  });
});
