import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { getPriority } from "node:os";
import { describe, it } from "mocha";
import { compiledProgram, compiledWorker } from "../../../../src/base/package-folder.ts";
import { freePort } from "../../../support/private-server.ts";
import { until } from "../../../support/waiting.ts";

describe("the process of a rotation target", () => {
  for (const nice of [0, 15]) {
    it(`keeps the priority of a node under nice ${nice} for a session`, async () => {
      const program = compiledProgram("features/rotation/engines/target-process-main");
      const child = spawn(
        "nice",
        ["-n", `${nice}`, process.execPath, program, String(process.pid)],
        {
          stdio: ["ignore", "ignore", "ignore", "ipc"],
        },
      );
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
        assert.equal(getPriority(child.pid), Math.min(getPriority() + nice, 19));
      } finally {
        child.kill("SIGKILL");
      }
    });
  }

  it("gets a low priority when it spins", async () => {
    const watchdog = compiledWorker("features/rotation/engines/target-process-watch");
    const spin = `new worker_threads.Worker(process.argv[1], { eval: true, workerData: process.ppid }); for (;;);`;
    const child = spawn(process.execPath, ["-e", spin, watchdog]);
    try {
      await until("its priority is low", () => getPriority(child.pid) >= 10);
      assert.equal(getPriority(child.pid), Math.max(getPriority(), 10));
    } finally {
      child.kill("SIGKILL");
    }
  });
});
