// A temporary folder that is expensive to fill, shared by the test processes of one checkout.
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { lock } from "proper-lockfile";
import { packageFolder } from "../../src/base/package-folder.ts";

interface Entry {
  readonly key: string;
  readonly path: string;
}

/**
 * Calls `fill` unless a folder of this name was filled for the same key; a folder for another key
 * is removed. The folder is outside the checkout, and every user can read it.
 */
export async function cachedFolder(
  name: string,
  key: string,
  fill: (folder: string) => void,
): Promise<string> {
  const record = join(packageFolder(), `.setup/cached-${name}.json`);
  const read = (): Entry => JSON.parse(readFileSync(record, "utf8")) as Entry;
  mkdirSync(dirname(record), { recursive: true });
  // `fill` blocks the event loop, so the lock is not refreshed while it runs.
  const retries = { retries: 3_000, factor: 1, minTimeout: 200 };
  const release = await lock(record, { realpath: false, stale: 600_000, retries });
  try {
    const previous = existsSync(record) ? read() : undefined;
    if (previous?.key === key && existsSync(previous.path)) return previous.path;
    if (previous !== undefined) rmSync(previous.path, { recursive: true, force: true });
    const path = mkdtempSync(join(tmpdir(), `holdfast-${name}-`));
    // Recorded without its key first, so that the next run removes a half-filled folder.
    writeFileSync(record, JSON.stringify({ key: "", path }));
    chmodSync(path, 0o755);
    const umask = process.umask(0o022);
    try {
      fill(path);
    } finally {
      process.umask(umask);
    }
    writeFileSync(record, JSON.stringify({ key, path }));
    return path;
  } finally {
    await release();
  }
}
