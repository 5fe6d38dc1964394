// What the parts of a node are built from.
import type { Log } from "../core/observability/log.ts";
import type { Clock, Later } from "../base/clock.ts";
import type { ServiceDeps } from "../core/services/deps.ts";
import type { LinkCallReceived } from "../features/replication/api.ts";
import type { PortRoute } from "../features/replication/feature.ts";
import type { Configuration } from "./config/config.ts";
import type { NodeCertificates } from "./certificates/live-certificates.ts";
import { NodeMetrics } from "../core/observability/node-metrics.ts";
import { BackgroundJob } from "../core/services/background-job.ts";
import type { JobErrors } from "./job-errors.ts";
import type { NodeParts } from "../core/feature/feature.ts";
import { KeyringService } from "../core/services/unsealing/keyring-service.ts";
import type { NextStart } from "./next-start.ts";
import type { NodeAudit } from "./node-audit.ts";
import type { ConsoleSettings } from "../features/sign-in/api.ts";

/** What a node takes from the process that runs it. */
export interface NodeHost {
  readonly log: Log;
  readonly clock: Clock;
  /** Schedules background work. Raft's ticks and socket timeouts use the system's timers. */
  readonly later: Later;
  /** Called once if the running node must stop. */
  readonly onFatal: (error: unknown) => void;
  /** The environment of the process, which must agree with the configuration. */
  readonly env?: NodeJS.ProcessEnv | undefined;
  /** The `--tls-ca` of `holdfast server`: the CA of a server certificate of the operator's own. */
  readonly serverCaFile?: string | undefined;
  /** The file from which `holdfast server` unseals the node at each start. */
  readonly passphraseFile?: string | undefined;
  /** Set by `holdfast server auto`. Returns undefined for a call that is not its own. */
  readonly serveDiscovery?:
    | ((services: ServiceDeps, received: LinkCallReceived) => ReturnType<PortRoute>)
    | undefined;
}

/** What every component is given. */
export interface NodeContext extends NodeHost, JobErrors {
  readonly configuration: Configuration;
  readonly certificates: NodeCertificates;
  readonly metrics: NodeMetrics;
  /** Every background job adds itself. */
  readonly jobs: BackgroundJob[];
}

/** The running core, which each feature is given. */
export interface AssembledNode extends NodeContext, Omit<NodeParts, keyof NodeContext> {
  readonly keys: KeyringService;
  readonly nextStart: NextStart;
  readonly audit: NodeAudit;
  readonly consoleSettings: ConsoleSettings;
  readonly grpcPort: number;
  readonly regionSettings: string;
}
