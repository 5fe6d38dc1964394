// The core, in the form of a feature: a replicated, encrypted, authorized and audited store of
// secrets. It comes first in every list, and is a whole node by itself.
import { defineFeature } from "../core/feature/feature.ts";
import { coreRequirements } from "../core/services/dispatch/requirements.ts";
import { recordTables } from "../core/storage/codecs/record-tables.ts";
import type { AssembledNode } from "./node-context.ts";
import { MemberQueries, serveDecision } from "../core/services/reports/member-queries.ts";
import { startNodeJobs } from "../core/services/jobs/node-jobs.ts";
import { recoveryWindowsOf } from "./start-raft.ts";
import { loadBootstrapFile } from "./config/config.ts";
import { coreHandlers } from "../core/services/dispatch/handlers.ts";
import { nodeHandlers } from "../core/services/jobs/node-handlers.ts";
import { createCoreChecks } from "../core/health/leader-checks.ts";
import type { ReceivedRequest } from "../core/consensus/raft-group.ts";
import { isSealProposal, serveSealProposal } from "../core/services/unsealing/seal-change.ts";
import { startRetentionJob } from "./audit-retention.ts";
import { findExpiringCredentials } from "../core/services/access/expiring-credentials.ts";
import { BackgroundJob, maxIntervalMs } from "../core/services/background-job.ts";
import { findExpiringSecrets } from "../core/services/secrets/expiring-secrets.ts";

const feature = defineFeature({
  name: "core",
  dependents: {},
  requirements: coreRequirements,
  start(node: AssembledNode) {
    const {
      configuration: { nodeId, firstStartFile },
      raft,
      services,
      audit,
      health,
    } = node;
    const queries = new MemberQueries(nodeId, audit.files?.directory, services);
    const jobs = startNodeJobs({
      ...node,
      ...recoveryWindowsOf(raft, node.log),
      audit: { ...audit, sign: (signer) => audit.sign(signer, raft.status().applied) },
      firstStart:
        firstStartFile === undefined ? undefined : () => loadBootstrapFile(firstStartFile),
    });
    const retention = audit.files && startRetentionJob(node, audit.files);
    const startTest = new BackgroundJob(node, {
      // The name is a metric label, so it stays although the job tries all of a start.
      name: "unseal-key-test",
      conditions: { services, runsOn: "every node", needsKeys: true },
      round: () => node.nextStart.report("daily").then(() => maxIntervalMs),
    });
    return {
      handlers: { ...coreHandlers, ...nodeHandlers, ...health.handlers },
      checks: createCoreChecks(),
      hooks: { expiries: [findExpiringCredentials, findExpiringSecrets] },
      servePeer: (request: ReceivedRequest) =>
        isSealProposal(request)
          ? serveSealProposal(raft, request)
          : (queries.serve(request) ??
            health.serve(request) ??
            serveDecision(services.access.decisions, request)),
      close: () => Promise.all([jobs.close(), retention?.close(), startTest.close()]),
    };
  },
});

export const core = { ...feature, tables: recordTables };
