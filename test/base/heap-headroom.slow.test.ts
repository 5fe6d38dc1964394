import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { describe, it } from "mocha";

const source = new URL("../../src/base/heap-headroom.ts", import.meta.url).href;
/** V8 derives this tag from its flags. */
const program = `
  import { cachedDataVersionTag as flags } from "node:v8";
  import { widenHeapHeadroom } from ${JSON.stringify(source)};
  const before = flags();
  widenHeapHeadroom();
  const during = flags();
  setTimeout(() => console.log(JSON.stringify([during !== before, flags() !== before])), 1001);
`;

/** Whether V8's flags differ from the initial ones, during and after a transfer. */
async function changes(...options: string[]): Promise<unknown> {
  const args = [...options, "--input-type=module", "--eval", program];
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout);
}

describe("the heap's headroom for a transfer", () => {
  it("is widened in a node, and then restored", async () => {
    assert.deepEqual(await changes("--heap-growing-percent=30"), [true, false]);
  });

  it("stays as it is if it is wide enough, and in other processes", async () => {
    const results = await Promise.all([changes("--heap-growing-percent=100000"), changes()]);
    assert.deepEqual(results.flat(), [false, false, false, false]);
  });
});
