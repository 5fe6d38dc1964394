// The hooks that need nothing but the services, for tests that run a dispatcher without a node.
import { findExpiringCredentials } from "../../src/core/services/access/expiring-credentials.ts";
import type { Hooks } from "../../src/core/services/extensions.ts";
import { findExpiringSecrets } from "../../src/core/services/secrets/expiring-secrets.ts";
import { failedBackup } from "../../src/features/backups/backup-status.ts";
import { accessEvents } from "../../src/features/grants/access-events.ts";
import { watchAccess } from "../../src/features/grants/watch-access.ts";
import { proposalEvents } from "../../src/features/proposals/events.ts";
import { laggingRegions } from "../../src/features/replication/monitoring/health.ts";
import { rotationConditions } from "../../src/features/rotation/health.ts";
import { foreseeProblem } from "../../src/features/syncs/read-copies.ts";
import * as syncs from "../../src/features/syncs/reports.ts";
import { findActionEvents } from "../../src/features/webhooks/action-events.ts";
import { findStoredExpiries } from "../../src/features/webhooks/expiries.ts";
import { findSilenced } from "../../src/features/webhooks/followed-folders.ts";
import { findExpiringCertificates } from "../../src/node/certificates/expiring-certificates.ts";

export const statelessHooks: Hooks = {
  conditions: [
    accessEvents,
    proposalEvents,
    failedBackup,
    rotationConditions,
    laggingRegions,
    syncs.findSyncConditions,
    findActionEvents,
  ],
  expiries: [
    findExpiringCredentials,
    findExpiringSecrets,
    syncs.findExpiringCredentials,
    findStoredExpiries,
    findExpiringCertificates,
  ],
  watchAccess,
  findSilenced,
  syncs: { isStopped: syncs.isSyncStopped, findProblem: foreseeProblem },
};
