import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { getPriority } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { before, describe, it } from "mocha";
import { folderInMemory } from "../../../support/temporary-folder.ts";

/** Of the threads of a process that has written much: LevelDB has one for each process. */
async function prioritiesAfterWrites(ownThreads = 0): Promise<readonly number[]> {
  await using folder = await folderInMemory();
  const program = join(import.meta.dirname, "much-written.ts");
  const words = [program, folder.path, String(ownThreads)];
  const { stdout } = await promisify(execFile)(process.execPath, words);
  return JSON.parse(stdout) as number[];
}

describe("the thread of LevelDB's compactions", () => {
  const usual = getPriority();

  before(function () {
    // Only Linux has a priority for each thread.
    if (process.platform !== "linux") this.skip();
  });

  it("gives way to all others, which stay as they are", async () => {
    const priorities = await prioritiesAfterWrites();

    assert.deepEqual(priorities.slice(0, -1), priorities.slice(1).fill(usual));
    assert.equal(priorities.at(-1), Math.min(usual + 5, 19));
  });

  it("stays as it is, like all others, where several threads are new", async () => {
    const priorities = await prioritiesAfterWrites(2);

    assert.deepEqual(new Set(priorities), new Set([usual]));
  });
});
