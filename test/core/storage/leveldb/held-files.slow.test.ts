import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readdir, readlink, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { afterEach, before, beforeEach, describe, it } from "mocha";
import { HeldFiles } from "../../../../src/core/storage/leveldb/held-files.ts";
import { folderInMemory, type TemporaryFolder } from "../../../support/temporary-folder.ts";

const descriptors = "/proc/self/fd";

describe("HeldFiles", () => {
  let folder: TemporaryFolder;
  let files: HeldFiles;

  async function openNames(): Promise<readonly string[]> {
    const links = (await readdir(descriptors)).map((each) => readlink(join(descriptors, each)));
    return (await Promise.allSettled(links))
      .flatMap((link) => (link.status === "fulfilled" ? [link.value] : []))
      .filter((path) => path.startsWith(folder.path))
      .map((path) => basename(path))
      .sort();
  }

  async function untilOpen(...names: readonly string[]): Promise<void> {
    for (let look = 0; look < 1_000; look += 1) {
      if (isDeepStrictEqual(await openNames(), names)) return;
      await pause(20);
    }
    assert.deepEqual(await openNames(), names);
  }

  before(function () {
    // Only Linux shows what a process has open.
    if (!existsSync(descriptors)) this.skip();
  });

  beforeEach(async () => {
    folder = await folderInMemory();
    for (const name of ["000003.log", "000004.ldb", "LOCK", "MANIFEST-000002"]) {
      await writeFile(join(folder.path, name), "");
    }
    files = new HeldFiles(folder.path);
    files.noteWritten(64 * 1024 * 1024);
    await untilOpen("000003.log", "000004.ldb");
  });

  afterEach(async () => {
    await files.close();
    await folder[Symbol.asyncDispose]();
  });

  it("follows tables and logs as they come and go, and lets all go once writes have ended", async () => {
    await rm(join(folder.path, "000003.log"));
    await writeFile(join(folder.path, "000005.log"), "");

    await untilOpen("000004.ldb", "000005.log");
    await untilOpen();
  });

  it("holds nothing once it is closed", async () => {
    await files.close();

    assert.deepEqual(await openNames(), []);
  });
});
