// Proves a backup by restoring it: into scratch data, opened with every check that the start of a
// node makes, and compared with what the backup says of itself.
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../base/clock.ts";
import type { VerifyBackupOrder } from "../../contract/local/offline-order.ts";
import { proveData, writeData } from "../../storage/backups/restored-data.ts";
import { factsOf, readWholeBackup, withRows } from "./backup-facts.ts";
import { proveUnsealKey } from "./backup-keys.ts";
import { checkContents } from "./check-contents.ts";
import type { Report } from "./report.ts";
import { scratchFolder } from "./scratch-folder.ts";

/** Throws `OfflineRefusal`, `UnsealKeyFileError`, and what the disk refuses. */
export async function verifyBackup(order: VerifyBackupOrder): Promise<Report> {
  const { file, config, scratchFolder: parent = tmpdir() } = order;
  using scratch = scratchFolder(parent, "holdfast-verify-");
  const checked = await readWholeBackup(file, { config, copyTo: join(scratch.path, "backup") });
  const rootKey = await proveUnsealKey(checked, order);
  const { clusterId, region, nodeId, position, chain } = checked.header;
  await withRows(checked, async ({ rows }) => {
    const options = {
      directory: join(scratch.path, "data"),
      identity: { clusterId, region, nodeId },
      position,
      chain,
      rows: rows(),
      now: systemClock.now(),
    };
    const written = await writeData(options);
    await proveData(options, written, (store) => checkContents(store, checked));
  });
  return {
    facts: [
      ...factsOf(checked),
      ["sizeBytes", "Size in bytes", checked.sizeBytes],
      ["sha256", "SHA-256", checked.sha256],
      ["rootKey", "Root key", rootKey],
    ],
    text: "The backup is whole: it was restored into a scratch node, which opened and adds up.",
  };
}
