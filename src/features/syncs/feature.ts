// Syncs: the leader keeps copies of environments current at other platforms. See DESIGN.md.
import { defineFeature, type NodeParts } from "../../core/feature/feature.ts";
import { environments } from "../environments/feature.ts";
import { grants } from "../grants/feature.ts";
import { findDependentSyncs } from "./dependents.ts";
import { syncHandlers } from "./handlers.ts";
import {
  findExpiringCredentials,
  findSyncConditions,
  isSyncStopped,
  syncChecks,
} from "./reports.ts";
import { foreseeProblem } from "./read-copies.ts";
import { syncRequirements } from "./requirements.ts";
import { SyncScheduler } from "./scheduler.ts";
import { createSend } from "./requests/send.ts";
import { syncTables } from "./tables.ts";

export const syncs = defineFeature({
  name: "syncs",
  dependents: { sync: findDependentSyncs },
  needs: [grants, environments],
  requirements: syncRequirements,
  tables: syncTables,
  start(node: NodeParts) {
    const scheduler = new SyncScheduler({ ...node, send: createSend(node.services.functionRules) });
    return {
      handlers: syncHandlers(scheduler),
      checks: syncChecks,
      hooks: {
        conditions: [findSyncConditions],
        expiries: [findExpiringCredentials],
        syncs: { isStopped: isSyncStopped, findProblem: foreseeProblem },
      },
      poll: () => {
        scheduler.poll();
      },
      beforeStop: () => scheduler.close(),
    };
  },
});
