// Keeps uncommitted call counts across an orderly restart. The last nodes of a region to stop have
// no quorum, so they cannot commit theirs.
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { writeDurableFile } from "../../base/whole-file.ts";
import { validateRequest } from "../../contract/validate-request.ts";
import type { Log } from "../../core/observability/log.ts";
import type { CallBatch, CallCounts } from "../../core/services/notes/call-counts.ts";

interface Deps {
  readonly configuration: { readonly dataDir: string; readonly nodeId: string };
  readonly log: Log;
}

const fileName = "pending-usage.json";

export function savePendingUsage({ configuration, log }: Deps, counts: CallCounts): void {
  const batches = counts.pending();
  if (batches.length === 0) return;
  try {
    const text = JSON.stringify({ version: 1, batches });
    writeDurableFile(join(configuration.dataDir, fileName), text, "owner");
  } catch (error) {
    log.warn("Failed to save the latest usage counts; they are lost", { error });
  }
}

/** Removes the file: the region recognizes only a node's latest batches when they are resent. */
export function loadPendingUsage({ configuration, log }: Deps, counts: CallCounts): void {
  const path = join(configuration.dataDir, fileName);
  if (!existsSync(path)) return;
  try {
    const text = readFileSync(path, "utf8");
    rmSync(path);
    const { batches } = JSON.parse(text) as { readonly batches: readonly CallBatch[] };
    const own = batches.filter(({ id }) => id.startsWith(`${configuration.nodeId}/`));
    counts.restore(own.map((batch) => validateRequest("NoteUsage", batch)));
  } catch (error) {
    log.warn("Failed to read the usage counts saved at shutdown; they are lost", { error });
  }
}
