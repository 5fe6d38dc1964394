// Starts the core's background jobs. Every node reports reads, credential use and its audit head
// to the leader. The leader also bootstraps a new region, purges secrets whose recovery window has
// ended, and rotates and deletes keys.
import type { WaitOptions } from "../../consensus/raft-group.ts";
import type { AuditSigner } from "../../crypto/curve-keys.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { startBootstrap, type BootstrapData } from "../access/bootstrap.ts";
import { AuditHeadReport, type AuditHeadReportDeps } from "./audit-heads.ts";
import { PurgeJob } from "./purge-job.ts";
import type { Dispatcher } from "../dispatch/dispatcher.ts";
import { KeyJob } from "../keys/key-job.ts";
import type { RecoveryWindowsDeps } from "./recovery-windows.ts";
import type { ServiceJobDeps } from "../background-job.ts";
import {
  AccessReport,
  type ServicesWithUsage,
  type AccessReportDeps,
} from "../notes/access-report.ts";
import type { DraftOf, OperationName } from "../../../contract/operations.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

export interface NodeJobsDeps extends ServiceJobDeps, RecoveryWindowsDeps {
  readonly services: ServicesWithUsage;
  readonly dispatcher: Dispatcher;
  /** Reads the bootstrap file. Absent: the region starts with only its administrator. */
  readonly firstStart: (() => BootstrapData) | undefined;
  readonly audit: Pick<AuditHeadReportDeps, "head" | "recall"> & {
    /** Signs the whole audit trail, together with the node's applied log index. */
    readonly sign: (signer: AuditSigner) => Promise<void>;
  };
}

export interface NodeJobs {
  /** Resolves when no job is in progress. Await it before closing the node's storage. */
  close(): Promise<void>;
}

export function startNodeJobs(deps: NodeJobsDeps): NodeJobs {
  const { services, dispatcher, caller, firstStart, audit } = deps;
  const { group, clock } = services;
  const auditHeads = new AuditHeadReport({
    ...deps,
    ...audit,
    committed: async (chainId, options) => {
      await group.readBarrier(options);
      return readRecord(group.view, recordTables.auditHead, chainId);
    },
    sign: async () => {
      const signer = services.keys.keyring()?.auditSigner;
      if (signer !== undefined) await audit.sign(signer);
    },
    send: (head, options) => dispatcher.call("NoteAuditHead", caller(options), head),
    clock,
  });
  const started = [
    startReport(deps, "access-dates", "NoteAccesses", services.accessNotes),
    startReport(deps, "credential-uses", "NoteCredentialUses", services.access.uses),
    auditHeads,
    new PurgeJob(deps),
    new KeyJob(deps),
    ...(firstStart === undefined ? [] : [startBootstrap(deps, firstStart)]),
  ];
  return {
    close: async () => {
      await Promise.all(started.map((job) => job.close()));
    },
  };
}

/** Sends what a node has noted to the leader, in batches. */
export function startReport<Name extends OperationName>(
  deps: ServiceJobDeps & Pick<NodeJobsDeps, "dispatcher">,
  name: string,
  operation: Name,
  notes: AccessReportDeps<DraftOf<Name>>["notes"],
): NodeJobs {
  const { group, clock, entropy } = deps.services;
  const send = (batch: DraftOf<Name>, options: WaitOptions): Promise<unknown> =>
    deps.dispatcher.call(operation, deps.caller(options), batch);
  const below = entropy.below.bind(entropy);
  return new AccessReport({ ...deps, group, clock, below, notes, send }, name);
}
