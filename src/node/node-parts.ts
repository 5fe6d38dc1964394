// The parts of a node, as `assembly.ts` builds them and the wires use them.
import type { Clock } from "../base/clock.ts";
import { RaftNode } from "../consensus/runtime/raft-node.ts";
import type { Log } from "../observability/log.ts";
import { NodeMetrics } from "../observability/node-metrics.ts";
import { BackupService } from "../services/cluster/create-backup.ts";
import { Dispatcher } from "../services/dispatch/dispatcher.ts";
import type { KeyringService } from "../services/unsealing/keyring-service.ts";
import type { NodeUpkeep } from "../services/upkeep/node-upkeep.ts";
import type { ServiceParts } from "../services/parts.ts";
import type { RotationUpkeep } from "../rotation/rotation-upkeep.ts";
import type { NodeAudit } from "./audit/node-audit.ts";
import type { ScheduledBackups } from "./backups/scheduled-backups.ts";
import type { Configuration } from "./config/config.ts";
import type { NodeCertificates } from "./certificates/node-certificates.ts";
import type { NodeRegions } from "./open-regions.ts";

/** What every part of a node is given. */
export interface Surroundings {
  readonly configuration: Configuration;
  readonly log: Log;
  readonly clock: Clock;
  readonly certificates: NodeCertificates;
  readonly metrics: NodeMetrics;
  readonly onFatal: (error: unknown) => void;
}

/** What a node is made of, apart from the wires that it answers on. */
export interface Parts {
  readonly node: RaftNode;
  readonly keys: KeyringService;
  readonly closeKeys: () => Promise<void>;
  readonly services: ServiceParts;
  readonly dispatcher: Dispatcher;
  readonly backups: BackupService;
  readonly schedule: ScheduledBackups | undefined;
  readonly upkeep: NodeUpkeep;
  readonly rotations: RotationUpkeep;
  readonly audit: NodeAudit;
  readonly regions: NodeRegions;
  /** Calls back, now and whenever it changes, with whether the node can serve callers. */
  readonly onServing: (callback: (serving: boolean) => void) => void;
}
