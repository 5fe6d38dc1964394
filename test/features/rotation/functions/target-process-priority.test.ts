import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { getPriority } from "node:os";
import { describe, it } from "mocha";
import { compiledProgram } from "../../../../src/base/package-folder.ts";
import { freePort } from "../../../support/private-server.ts";

describe("the process of a rotation target", () => {
  it("runs under nice 15, and does not raise its own priority", async () => {
    const program = compiledProgram("features/rotation/engines/target-process-main");
    const child = spawn("nice", ["-n", "15", process.execPath, program, String(process.pid)], {
      stdio: ["ignore", "ignore", "ignore", "ipc"],
    });
    try {
      const login = {
        host: "127.0.0.1",
        port: await freePort(),
        username: "app",
        password: "x",
        tls: "off",
      };
      child.send({ kind: "open", engine: "redis", login });
      const [answer] = (await Promise.race([once(child, "message"), once(child, "exit")])) as [
        unknown,
      ];

      assert.match(JSON.stringify(answer), /"failure"/);
      assert.equal(getPriority(child.pid), Math.min(getPriority() + 15, 19));
    } finally {
      child.kill("SIGKILL");
    }
  });
});
