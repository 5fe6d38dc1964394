import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { describe, it } from "mocha";
import { readContent } from "../../src/cli/scan/inputs.ts";

describe("a scan of a gzip stream", () => {
  const [member, rest] = [gzipSync("line\n"), Buffer.from("\0a value")];

  it("reads every member", async () => {
    const read: Buffer[] = [];
    await readContent([member, Buffer.concat([member, member])], (chunk) => read.push(chunk));
    assert.equal(read.join(""), "line\n".repeat(3));
  });

  it("fails if bytes follow the last member, however they arrive", async () => {
    async function* slowly() {
      for (const chunk of [member, rest, rest]) yield await pause(5, chunk);
    }
    for (const chunks of [[Buffer.concat([member, rest])], [member, rest], slowly()]) {
      await assert.rejects(readContent(chunks, String), /after the gzip stream/);
    }
  });
});
