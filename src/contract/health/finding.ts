// What a health check reports.

export interface Problem {
  /** `error`: something fails now, or would at the next start. `warning`: it is at risk. */
  readonly status: "ok" | "skipped" | "warning" | "error";
  readonly message: string;
  /** What to do about it, unless the message says so. */
  readonly remedy?: string | undefined;
  /** The subject of the problem. `member` and `region` are metric labels. */
  readonly member?: string | undefined;
  readonly region?: string | undefined;
  readonly secret?: string | undefined;
  /** What kind of thing expires. A metric label. */
  readonly kind?: string | undefined;
  /** It names something that not every principal may see, so it is sent to no other region. */
  readonly isRestricted?: boolean | undefined;
  /** A warning that only says what was not checked. It raises no alert. */
  readonly isUnchecked?: true | undefined;
  /** Another check that reports the same cause. See `withoutRepeats`. */
  readonly repeats?: string | undefined;
  /** The finding only counts errors that other checks report, so the leader sets `repeats`. */
  readonly countsErrors?: true | undefined;
}

export interface Finding extends Problem {
  /** A row of checks.ts, or a check that only a newer server has. */
  readonly check: string;
}

/** The result of one check: its problems, and what to say if there is none. */
export type Verdict = readonly [problems: readonly (Problem | undefined)[], allIsWell: string];

/** The output of node/doctor/main.ts. */
export interface NodeDiagnosis {
  readonly findings: readonly Finding[];
  /** Absent when the configuration cannot be loaded. */
  readonly node?: {
    readonly clusterId: string;
    readonly nodeId: string;
    readonly isRunning: boolean;
  };
}

/** What applications rely on in a node's configuration. */
export interface NodeSettings {
  readonly hostNames: readonly string[];
  /** Those of `hostNames` that the server certificate covers. */
  readonly certifiedNames: readonly string[];
  /** Such as `HOST in webhookHosts`. The host is `*` for a list that is not set. */
  readonly outboundHosts: readonly string[];
  readonly ssoProviders: readonly string[];
  /** By their keys under `limits`. */
  readonly limits: Readonly<Record<string, number>>;
  readonly hasBackups: boolean;
}

/** `fresh`: an operator asks, as with `doctor`. `daily`: the result of the last day will do. */
export type Freshness = "fresh" | "daily";

/** The checks of a region that say whether each member would serve after a restart. */
export type StartCheck = "restart" | "certificates" | "unsealing";

/** What only a member itself knows. The leader collects it. */
export interface NodeReport extends NodeSettings {
  /** Empty if the console is disabled. */
  readonly consoleUrl: string;
  /** What a trial of its next start found. */
  readonly nextStart: Readonly<Record<StartCheck, readonly Problem[]>>;
  /** What its data directory should not have. A member of release 0.9.0 does not report it. */
  readonly keyStorage?: readonly Problem[];
  readonly certificates: readonly ChainCertificate[];
  /** Why `certificates` lacks the CA of `--tls-ca`, if that file is unusable. */
  readonly serverCaProblem?: string | undefined;
  /** The size of the files that other node IDs have left in its audit directory. */
  readonly foreignAuditBytes?: number | undefined;
  /** The time of its oldest audit record, or `off`. Absent until it is known. */
  readonly auditedSince?: number | "off" | undefined;
  readonly isAuditWritable: boolean;
  readonly auditFileLostAt?: number | undefined;
  readonly auditShipping: readonly ShippingStatus[];
  /** By the job's name. A member of 0.9.0 sends none, because it exits when a job has a fault. */
  readonly troubledJobs?: Readonly<Record<string, "failing" | "hung" | undefined>> | undefined;
}

/** One certificate in the chain of a node's server or peer certificate. */
export interface ChainCertificate {
  readonly use: "server" | "peer";
  readonly role: "own" | "intermediate" | "ca";
  readonly file: string;
  /** Whether the chain is from the region's own CA. */
  readonly isManaged: boolean;
  readonly fingerprint: string;
  /** Its validity, in epoch milliseconds. */
  readonly from: number;
  readonly until: number;
}

/** How far a destination of audit records is behind one node. */
export interface ShippingStatus {
  readonly destination: "collector" | "archive";
  readonly lagRecords: number;
  /** Since it last had every record, or since the node started. */
  readonly lagSeconds: number;
  readonly isFailing: boolean;
  /** Records that it will never get, since the node started. */
  readonly dropped: number;
  readonly hasDroppedRecently: boolean;
}

export function errorOf(message: string, remedy?: string): Problem {
  return { status: "error", message, remedy };
}

export function warningOf(message: string, remedy?: string): Problem {
  return { status: "warning", message, remedy };
}

export function notChecked(why: string): Problem {
  return { status: "skipped", message: `Not checked: ${withoutPeriod(why)}.` };
}

/**
 * For evidence that is missing although nothing is wrong, as just after an election. `doctor` exits
 * with 1 for a skipped check, which would fail the scripts that pass in such a region today. So
 * this is a warning, and only `--strict` fails for it.
 */
export function notCheckedYet(why: string): Problem {
  return { status: "warning", message: notChecked(why).message, isUnchecked: true };
}

export function isProblem({ status }: Problem): boolean {
  return status === "error" || status === "warning";
}

/** Returns the problems that a check found, or one `ok` finding if there are none. */
export function findingsOf(check: string, ...[problems, allIsWell]: Verdict): Finding[] {
  const found = problems.flatMap((problem) => (problem ? [{ check, ...problem }] : []));
  return found.length > 0 ? found : [{ check, status: "ok", message: allIsWell }];
}

/** Groups findings from several sources by check. A check is `ok` only if every source says so. */
export function mergeFindings(findings: readonly Finding[]): Finding[] {
  return [...new Set(findings.map(({ check }) => check))].flatMap((name) => {
    const found = findings.filter(({ check }) => check === name);
    const open = found.filter(({ status }) => status !== "ok");
    return open.length > 0 ? open : found;
  });
}

/**
 * The findings to show to a person, who should read of each cause once. A link that is down, for
 * example, is an error of `replication`, and also makes `failover` warn. JSON output and metrics
 * keep both, because a program may watch only one check.
 *
 * A repeat is kept if its original is absent or less severe.
 */
export function withoutRepeats<Each extends Finding>(findings: readonly Each[]): Each[] {
  const severity = { ok: 0, skipped: 1, warning: 2, error: 3 };
  const originals = findings.filter(({ repeats }) => repeats === undefined);
  return findings.filter(
    ({ repeats, status }) =>
      !originals.some(
        (each) => each.check === repeats && severity[each.status] >= severity[status],
      ),
  );
}

export function withoutPeriod(text: string): string {
  return text.replace(/\.$/, "");
}
