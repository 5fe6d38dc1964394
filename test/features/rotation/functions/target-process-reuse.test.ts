import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { openInProcess } from "../../../../src/features/rotation/api.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { login } from "./scripted-target.ts";

const server = import.meta.resolve("../../../../src/features/rotation/engines/serve-target.ts");

/** A session grows its process to the given size, and returns the process's id. */
const driver = `
  import { serveTarget } from ${JSON.stringify(server)};
  const held = [];
  const growTo = (mebibytes) => {
    while (process.memoryUsage.rss() < mebibytes * 2 ** 20) held.push(Buffer.alloc(2 ** 22, 1));
    return process.pid;
  };
  const open = async () => ({ [Symbol.asyncDispose]: async () => undefined });
  serveTarget(new Map([["growing", { open }]]), () => ({ growTo }));`;

describe("the process of a rotation target", () => {
  it("serves the next session too, unless earlier ones have used up its memory", async () => {
    await using folder = await temporaryFolder();
    const program = join(folder.path, "driver.mjs");
    writeFileSync(program, driver);
    const processOf = async (mebibytes: number) => {
      const { signal } = new AbortController();
      await using session = await openInProcess(program, "growing", login, signal);
      return await session.callExtension<number>("growTo", [mebibytes]);
    };

    const [first, second, third] = [await processOf(0), await processOf(170), await processOf(0)];

    assert.equal(second, first);
    assert.notEqual(third, first);
  });
});
