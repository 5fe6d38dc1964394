// Completion in the real shells: keys go into a terminal, and the shell prints the finished line.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { holdfastProgram, runHoldfast } from "./run-holdfast.ts";
import { TerminalSession } from "./terminal-session.ts";

const shells = {
  bash: ["--norc", 'eval "$(holdfast completion bash)"'],
  zsh: ["-f", 'autoload compinit; compinit -u -D; eval "$(holdfast completion zsh)"'],
  fish: ["--no-config", "holdfast completion fish | source"],
} as const;

/** What is typed, and the arguments that result. */
const lines = [
  ["prop\tapp\tx --sh\t", "proposal approve x --show-values"],
  ["export va\t--from pr\tk\t", "export value.txt --from prod/key"],
  ["secret put x --value-file=va\t", "secret put x --value-file=value.txt"],
  ["secr\tg\tpr\td\t--fie\tx", "secret get prod/db --field x"],
  ["secret show user=a@\t-o ya\t", "secret show user=a@example.com -o yaml"],
  [
    "--output=js\tsecret put rds\t--value-file va\t",
    "--output=json secret put rds!db --value-file value.txt",
  ],
] as const;

describe("completion", () => {
  let node: DevNode;
  let environment: Record<string, string>;

  before(async () => {
    node = await startDevNode();
    for (const name of ["prod/db", "prod/key", "user=a@example.com", "rds!db"]) {
      await node.client.createSecret({ name });
    }
    const bin = join(node.folder, "bin");
    mkdirSync(bin);
    const script = `#!/bin/sh
case $1 in completion|__complete) exec '${process.execPath}' '${holdfastProgram}' "$@";; esac
echo "ran[$*]"`;
    writeFileSync(join(bin, "holdfast"), script, { mode: 0o755 });
    writeFileSync(join(node.folder, "value.txt"), "");
    const folders = { HOME: node.folder, XDG_CONFIG_HOME: node.folder };
    environment = { ...node.environment, ...folders, PATH: `${bin}:${process.env["PATH"] ?? ""}` };
  });
  after(() => node[Symbol.asyncDispose]());

  for (const [shell, [flag, setup]] of Object.entries(shells)) {
    it(`completes commands, options, choices, files and secret names in ${shell}`, async function () {
      if (!existsSync(`/usr/bin/${shell}`) && process.env["CI"] === undefined) {
        console.warn(`      ${shell} is not installed: skipped.`);
        this.skip();
      }
      await using terminal = new TerminalSession([shell, flag], environment, node.folder);
      terminal.type(`${setup}; holdfast ready\r`);
      await terminal.shows(/ran\[ready\]/);

      for (const [keys, expected] of lines) {
        terminal.type(`holdfast ${keys}\r`);
        await terminal.shows(/ran\[.*\]/);
        assert.equal(terminal.text.match(/ran\[.*\]/g)?.at(-1), `ran[${expected}]`);
      }
    });
  }

  it("offers the names after a folder that fills a page", async () => {
    for (let at = 0; at < 101; at += 1) await node.client.createSecret({ name: `many/${at}` });

    const { stdout } = await runHoldfast(["__complete"], {
      environment,
      stdin: "holdfast secret get ",
    });

    assert.equal(stdout, "words\t0\nmany/\nprod/\nrds!db\nuser=a@example.com\n");
  });

  it("uses the line's own options, and is silent when no node responds", async () => {
    const stdin = "holdfast --endpoint 127.0.0.1:1 secret get pr";

    const run = await runHoldfast(["__complete"], { environment, stdin });

    assert.deepEqual(run, { exitCode: 0, stdout: "words\t0\n", stderr: "" });
  });
});
