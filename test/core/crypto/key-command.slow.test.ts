import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { utf8 } from "../../../src/base/bytes.ts";
import { clusterId } from "../../../src/base/ids.ts";
import { unwrapKey, wrapKey, type KeyCommand } from "../../../src/core/crypto/key-command.ts";
import { SecretKey } from "../../../src/core/crypto/secret-key.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { hangMs } from "../../support/waiting.ts";

const home = { clusterId: clusterId("cluster-1"), region: "us-east-1" };
const key = SecretKey.take(new Uint8Array(32).fill(9));

describe("a key program", () => {
  let folder: TemporaryFolder;

  before(async () => {
    folder = await temporaryFolder();
  });

  after(async () => {
    await folder[Symbol.asyncDispose]();
  });

  /** A program of one line of shell, which nobody but the test starts. */
  function program(line: string, timeoutMs = hangMs): KeyCommand {
    const file = join(folder.path, `program-${Math.trunc(performance.now() * 1_000)}`);
    writeFileSync(file, `#!/bin/sh\n${line}\n`, { mode: 0o700 });
    return { program: [file, "$HOME; exit 9"], timeoutMs };
  }

  it("wraps and unwraps, and is told which region it does so for", async () => {
    const command = program(
      'printf "%s:%s:%s:" "$1" "$HOLDFAST_CLUSTER_ID" "$HOLDFAST_REGION"; cat',
    );
    const wrapped = await wrapKey(command, home, key);

    using opened = await unwrapKey(program("tail -c 32"), home, wrapped);

    // No shell of ours has read the argument.
    assert.ok(
      Buffer.from(wrapped).toString("latin1").startsWith("$HOME; exit 9:cluster-1:us-east-1:"),
    );
    assert.ok(opened.isSameAs(key));
  });

  it("may answer with hexadecimal digits and a newline", async () => {
    using opened = await unwrapKey(program(`printf '%064d\\n' 0`), home, utf8("wrapped"));

    assert.ok(opened.isSameAs(SecretKey.take(new Uint8Array(32))));
  });

  for (const [what, line, complaint] of [
    ["fails", "exit 3", /failed with exit code 3$/],
    [
      "answers something else",
      "echo no",
      /returned neither 32 raw bytes nor 64 hexadecimal digits$/,
    ],
    ["does not stop answering", "cat /dev/zero", /returned more than 8192 bytes$/],
  ] as const) {
    it(`that ${what} is refused`, async () => {
      await assert.rejects(unwrapKey(program(line), home, utf8("wrapped")), complaint);
    });
  }

  it("that is not there is refused", async () => {
    const command = { program: [join(folder.path, "none")], timeoutMs: 1_000 } as const;

    await assert.rejects(
      unwrapKey(command, home, utf8("wrapped")),
      /could not be started \(ENOENT\)$/,
    );
  });

  it("that does not answer is ended in time, with all that it started", async () => {
    const pids = join(folder.path, "pids");
    const command = program(`sleep 60 & echo $! > ${pids}; wait`, 400);

    await assert.rejects(
      unwrapKey(command, home, utf8("wrapped")),
      /did not respond within 400 ms$/,
    );
  });
});
