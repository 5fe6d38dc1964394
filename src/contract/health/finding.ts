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
  readonly node?: { readonly clusterId: string; readonly isRunning: boolean };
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

/** What only a member itself knows. The leader collects it. */
export interface NodeReport extends NodeSettings {
  /** Empty if the console is disabled. Absent before 0.6.0. */
  readonly consoleUrl?: string;
  /** Why its configured key would not unseal it after a restart. */
  readonly unsealing?: Problem | undefined;
  /** Whether `unsealing` covers a key program. Releases up to 0.7.0 do not run it. */
  readonly testsKeyProgram?: true;
  /** Releases up to 0.7.0 leave it out. */
  readonly certificates?: readonly ChainCertificate[];
  /** Why `certificates` lacks the CA of `--tls-ca`, if that file is unusable. */
  readonly serverCaProblem?: string | undefined;
  /** The size of the files that other node IDs have left in its audit directory. */
  readonly foreignAuditBytes?: number | undefined;
  /** The time of its oldest audit record, or `off`. Absent until it is known, and up to 0.7.0. */
  readonly auditedSince?: number | "off" | undefined;
  readonly isAuditWritable: boolean;
  readonly auditFileLostAt?: number | undefined;
  /** Absent from the report of an older release. */
  readonly auditShipping?: readonly ShippingStatus[];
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
 * For evidence that is missing although nothing is wrong, as during an upgrade or just after an
 * election. `doctor` exits with 1 for a skipped check, which would fail the scripts that pass in
 * such a region today. So this is a warning, and only `--strict` fails for it.
 */
export function notCheckedYet(why: string): Problem {
  return { status: "warning", message: notChecked(why).message, isUnchecked: true };
}

export const olderRelease = notCheckedYet("a node runs an older release");

export function isProblem({ status }: Problem): boolean {
  return status === "error" || status === "warning";
}

/** Returns the problems that a check found, or one `ok` finding if there are none. */
export function findingsOf(check: string, ...[problems, allIsWell]: Verdict): Finding[] {
  const found = problems.flatMap((problem) => (problem ? [{ check, ...problem }] : []));
  return found.length > 0 ? found : [{ check, status: "ok", message: allIsWell }];
}

export function withoutPeriod(text: string): string {
  return text.replace(/\.$/, "");
}
