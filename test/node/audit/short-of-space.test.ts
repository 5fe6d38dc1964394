// A whole node whose audit directory reports little free space. A real small disk needs root, so
// test/system/years has that.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { promises, readdirSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { startDevNode } from "../../cli/dev-node.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { until } from "../../support/waiting.ts";
import { ChainedLines, emptyChain } from "../../../src/core/audit/chain.ts";

describe("a node whose audit disk is short of space", () => {
  const { statfs } = promises;
  const oldFiles = [1, 2, 3].map((number) => `audit-us-east-1-n1-0000000${number}.jsonl`);
  let folder: TemporaryFolder;
  const countOldFiles = () =>
    readdirSync(folder.path).filter((name) => oldFiles.includes(name)).length;

  function replaceStatfs(replacement: (path: string) => Promise<object>): void {
    Object.assign(promises, { statfs: replacement });
    syncBuiltinESMExports();
  }

  function reportFreeMiB(free: () => number): void {
    replaceStatfs(async (path) =>
      path === folder.path ? { bsize: 1_048_576, blocks: 10_000, bavail: free() } : statfs(path),
    );
  }

  beforeEach(async () => {
    folder = await temporaryFolder();
    for (const name of oldFiles) writeFileSync(join(folder.path, name), "");
  });

  afterEach(async () => {
    replaceStatfs(statfs);
    await folder[Symbol.asyncDispose]();
  });

  it("deletes its oldest file before it opens the log on a full disk", async () => {
    const isLogOpen = () => readdirSync(folder.path).length > countOldFiles();
    reportFreeMiB(() => (isLogOpen() ? 5_000 : 0));

    await using _node = await startDevNode({ settings: { audit: { directory: folder.path } } });

    assert.equal(countOldFiles(), 2);
  });

  it("keeps the files that its archive has not received", async () => {
    reportFreeMiB(() => 300);
    // An archive does not wait for an empty file.
    const lines = new ChainedLines(emptyChain(`us-east-1-n1/${randomUUID()}`));
    lines.add(JSON.stringify({ eventTime: new Date().toISOString() }));
    writeFileSync(join(folder.path, String(oldFiles[0])), lines.bytes);
    const audit = { directory: folder.path, archive: { to: "/dev/null/archive" } };

    await using node = await startDevNode({ settings: { audit, disk: { lowSpaceMiB: 256 } } });
    await until("an upload has failed", async () =>
      JSON.stringify(await node.client.clusterStatus()).includes("shipping_failed"),
    );
    await until("the limits have been applied", async () =>
      JSON.stringify(await node.client.checkHealth()).includes("covers the last"),
    );

    assert.equal(countOldFiles(), 3);
  });
});
