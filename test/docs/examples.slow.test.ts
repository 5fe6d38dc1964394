// The `console` blocks of the manual, typed into a shell as a reader would, against the node that
// the README's quick start runs. ../front-door/readme.slow.test.ts types the README itself.
import assert from "node:assert/strict";
import { spawn, type ChildProcessByStdio } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { after, before, describe, it } from "mocha";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import { fourFreePorts } from "../cli/dev-node.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import { requireSops } from "../features/encryption/programs.ts";
import { isShown, stepsIn } from "../system/readme-walk.ts";
import { findAwsClis } from "../system/secret-clients.ts";

const serve = "holdfast server dev --data-dir ./holdfast-dev";
const source = "source ./holdfast-dev/admin.env";
const decision = /[\w-]+\/[0-9a-f]{16}/g;

/** With the least number of commands, so that a page cannot pass by having none. */
const pages = {
  "docs/start/getting-started.md": 6,
  "docs/guides/secrets.md": 12,
  "docs/guides/environments.md": 12,
  "docs/guides/command-line.md": 15,
  "docs/guides/run.md": 14,
  "docs/guides/agent.md": 9,
  "docs/guides/batches.md": 8,
  "docs/guides/undo.md": 8,
  "docs/guides/retire.md": 12,
  "docs/guides/access-control.md": 15,
  "docs/guides/encrypt-data.md": 8,
  "docs/operate/encryption.md": 7,
};

describe("the manual's examples", () => {
  let folder: string;
  let server: ChildProcessByStdio<null, Readable, null>;
  let aws: string | undefined;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "holdfast-manual-"));
    // A program rather than a shell function, so that `$!` is the command's own process.
    mkdirSync(join(folder, "bin"));
    writeFileSync(join(folder, "bin/holdfast"), `#!/bin/sh\nexec ${holdfast} "$@"\n`, {
      mode: 0o755,
    });
    const advertise = `127.0.0.1:${await fourFreePorts()}`;
    server = shell(`exec ${serve.replace("holdfast", holdfast)}`, {
      HOLDFAST_ADVERTISE: advertise,
    });
    aws = (await findAwsClis())[0]?.program;
    await new Promise<void>((resolve, reject) => {
      let printed = "";
      server.stdout.on("data", (chunk: Buffer) => {
        printed += chunk.toString();
        if (printed.includes("Holdfast is ready")) resolve();
      });
      server.once("close", () => {
        reject(new Error(`The node exited:\n${printed}`));
      });
    });
  });

  after(async () => {
    // An example that fails may leave its agent running.
    await typed('if [ -f agent.pid ]; then kill "$(cat agent.pid)"; fi');
    if (server.kill()) await once(server, "close");
    rmSync(folder, { recursive: true });
  });

  const holdfast = `'${process.execPath}' '${holdfastProgram}'`;

  function shell(script: string, variables: NodeJS.ProcessEnv = {}): typeof server {
    return spawn("bash", ["-o", "pipefail", "-c", `exec 2>&1\n${script}`], {
      cwd: folder,
      stdio: ["ignore", "pipe", "inherit"],
      env: {
        PATH: process.env["PATH"],
        HOME: folder,
        AWS_EC2_METADATA_DISABLED: "true",
        SOPS_DISABLE_VERSION_CHECK: "1",
        ...variables,
      },
    });
  }

  async function typed(command: string): Promise<{ printed: string; exitCode: unknown }> {
    const programs = `PATH="$HOME/bin:$PATH"; aws() { command '${aws ?? "aws"}' "$@"; }`;
    const child = shell(`${programs}\n${source} || exit\n${command}`);
    const chunks: Buffer[] = [];
    child.stdout.on("data", (chunk: Buffer) => chunks.push(chunk));
    const [exitCode] = (await once(child, "close")) as [unknown];
    return { printed: Buffer.concat(chunks).toString(), exitCode };
  }

  it("start the node with the command that this test runs", () => {
    for (const path of ["README.md", "docs/start/getting-started.md"]) {
      assert.ok(page(path).includes(`\n${serve}\n`), path);
    }
  });

  for (const [path, least] of Object.entries(pages)) {
    it(`work as ${path} shows them`, async function () {
      const [agentPort] = await findFreePorts(1);
      const steps = stepsIn(page(path).replaceAll("2773", String(agentPort)));
      assert.ok(steps.length >= least, `${steps.length} commands`);
      if (aws === undefined && steps.some(({ command }) => command.startsWith("aws "))) {
        console.warn("      The AWS CLI is not installed: skipped.");
        this.skip();
      }
      if (steps.some(({ command }) => command.startsWith("sops "))) requireSops(this);
      const actualIds = new Map<string, string>();
      const withActualIds = (text: string): string =>
        text.replaceAll(decision, (id) => actualIds.get(id) ?? id);

      let entered = "";
      for (const { command, shown } of steps) {
        const { printed, exitCode } = await typed(entered + withActualIds(command));
        if (/^cd \S+$/.test(command)) entered += `${command}\n`;

        const [id] = shown.match(decision) ?? [];
        const [actual] = printed.match(decision) ?? [];
        if (id !== undefined && actual !== undefined) actualIds.set(id, actual);
        const expected = withActualIds(shown);
        assert.ok(isShown(expected, printed), `$ ${command}\n${printed}\ninstead of\n${expected}`);
        if (shown === "") assert.equal(exitCode, 0, `$ ${command}\n${printed}`);
      }
    });
  }
});

function page(path: string): string {
  return readFileSync(join(packageFolder(), path), "utf8");
}
