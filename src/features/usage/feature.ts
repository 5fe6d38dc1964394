// Counts of calls and of secrets, and the secrets that nobody reads.
import { getUsage, listUnusedSecrets, noteUsage } from "./handlers.ts";
import { type RequirementTable, onListing, onRegion } from "../../core/services/requirements.ts";
import { ownedByNode } from "../../core/services/node-caller.ts";
import { defineFeature, type NodeParts } from "../../core/feature/feature.ts";
import { search } from "../search/feature.ts";
import { usageTables } from "./tables.ts";
import { loadPendingUsage, savePendingUsage } from "./pending-usage.ts";
import { startReport } from "../../core/services/jobs/node-jobs.ts";
import { startCensus } from "./count-secrets.ts";

export const usageHandlers = {
  GetUsage: getUsage,
  ListUnusedSecrets: listUnusedSecrets,
  NoteUsage: noteUsage,
};

const requirements: RequirementTable<keyof typeof usageHandlers> = {
  GetUsage: onRegion,
  ListUnusedSecrets: onListing,
  // The ID of a batch starts with the ID of the node that owns it.
  NoteUsage: (scope, { id }) => ownedByNode(scope, id?.split("/")[0], id),
};

export const usage = defineFeature({
  name: "usage",
  dependents: {},
  needs: [search],
  requirements,
  tables: usageTables,
  start(node: NodeParts<{ readonly dataDir: string }>) {
    const { callCounts } = node.services;
    loadPendingUsage(node, callCounts);
    const report = startReport(node, "usage", "NoteUsage", {
      batch: () => callCounts.batch(),
      settle: callCounts.settle.bind(callCounts),
    });
    const census = startCensus(node);
    return {
      handlers: usageHandlers,
      async close() {
        callCounts.closeBatch();
        await Promise.all([report.close(), census.close()]);
        savePendingUsage(node, callCounts);
      },
    };
  },
});
