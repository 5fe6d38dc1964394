// What `holdfast doctor` reports: shared by the command line and the program that checks a node.

export type DoctorCheck =
  | "configuration"
  | "certificates"
  | "file-modes"
  | "key-program"
  | "disk"
  | "ports"
  | "node"
  | "connection"
  | "credentials"
  | "quorum"
  | "members"
  | "seal"
  | "clocks"
  | "versions"
  | "backups"
  | "hold";

export interface Finding {
  readonly check: DoctorCheck;
  /** `error`: something fails now, or would at the next start. `warning`: it is at risk. */
  readonly status: "ok" | "skipped" | "warning" | "error";
  readonly message: string;
  /** What to do about it, unless the message says so. */
  readonly remedy?: string | undefined;
}

export type Problem = Omit<Finding, "check">;

/** The output of node/doctor/main.ts. */
export interface NodeDiagnosis {
  readonly findings: readonly Finding[];
  /** Absent when the configuration cannot be loaded. */
  readonly node?: { readonly clusterId: string; readonly isRunning: boolean };
}

export function errorOf(message: string, remedy?: string): Problem {
  return { status: "error", message, remedy };
}

export function warningOf(message: string, remedy?: string): Problem {
  return { status: "warning", message, remedy };
}

/** The problems that a check found, or that all is well. */
export function findingsOf(
  check: DoctorCheck,
  problems: readonly (Problem | undefined)[],
  allIsWell: string,
): Finding[] {
  const found = problems.flatMap((problem) => (problem ? [{ check, ...problem }] : []));
  return found.length > 0 ? found : [{ check, status: "ok", message: allIsWell }];
}
