import { ConfigurationError } from "../../src/base/configuration-error.ts";
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { describe, it } from "mocha";
import { CorruptionError } from "../../src/core/storage/codecs/corruption.ts";
import { DiskError } from "../../src/core/storage/leveldb/database.ts";
import { exitCodeFor } from "../../src/node/exit.ts";

function systemError(code: string): Error {
  return Object.assign(new Error(`${code}: it cannot be written`), { code });
}

describe("the exit code of a node", () => {
  it("has it started again when its disk failed or was full, whoever met that", () => {
    for (const code of ["EIO", "ENOSPC", "EDQUOT"]) {
      const met = systemError(code);
      assert.equal(exitCodeFor(met), 74, "the floor file");
      assert.equal(exitCodeFor(new DiskError("Cannot open", { cause: met })), 74, "the database");
      const trail = new ConfigurationError("The audit trail cannot be kept", { cause: met });
      assert.equal(exitCodeFor(trail), 74, "the audit trail");
    }
  });

  it("has an initialized node started again when it cannot open a path", () => {
    const cause = Object.assign(systemError("ENOENT"), { syscall: "open" });
    const unreadable = new ConfigurationError("The key file cannot be read", { cause });

    assert.equal(exitCodeFor(unreadable, "initialized"), 75);
    assert.equal(exitCodeFor(unreadable, "new"), 78);
    assert.equal(exitCodeFor(new ConfigurationError("An unknown key"), "initialized"), 78);
  });

  it("has it started again when a port was taken after the checks of its start", async () => {
    await using other = createServer().listen(0, "127.0.0.1");
    await once(other, "listening");
    const { port } = other.address() as AddressInfo;

    const [taken] = (await once(createServer().listen(port, "127.0.0.1"), "error")) as [Error];

    assert.equal(exitCodeFor(taken), 75);
  });

  it("has a person come for what no other try can mend", () => {
    const denied = systemError("EACCES");

    assert.equal(exitCodeFor(new ConfigurationError("No folder", { cause: denied })), 78);
    assert.equal(exitCodeFor(new CorruptionError("the log", "it has a gap")), 65);
    assert.equal(exitCodeFor(denied), 70);
  });
});
