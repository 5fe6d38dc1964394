// Every health check, by where it runs. `doctor`, `status`, `region readiness`, the console, the
// metrics, the alert rules and the manual all read this table. The evaluators are typed by it, and
// a row without a test of its cause and remedy fails test/health. The names are public: JSON output
// and metric labels.
import type { PublicOperationName } from "../operations.ts";

interface Check {
  readonly finds: string;
}

export interface RegionCheck extends Check {
  readonly title: string;
  /** What a caller must be allowed to see its findings. Default: every principal sees them. */
  readonly needs?: "ListRotations" | "ListWebhooks" | "ListRegions" | "CheckReadiness";
  /** An error means that applications fail now or after a restart: the region cannot take over. */
  readonly stopsApplications?: true;
  readonly alert: Alert;
}

export interface Alert {
  readonly name: string;
  readonly severity: "critical" | "warning";
  readonly after: string;
  /** Default: warnings raise it too. */
  readonly on?: "error";
  /** `INSTANCE`, `MEMBER` and `REGION` stand for the labels of those names. */
  readonly summary: string;
  /** The remedy in general. A finding's own is more specific. */
  readonly runbook: string;
}

/** On one node's machine, by `doctor --data-dir`. They need no credential and no running node. */
const node = {
  configuration: { finds: "An invalid key, or a file that cannot be read" },
  certificates: { finds: "A wrong key, usage, name or issuer; expiry of a certificate or its CA" },
  "file-modes": { finds: "Keys, credentials or data that other users can access" },
  "key-program": { finds: "A key program that fails to wrap and unwrap a test key" },
  disk: { finds: "A data or audit directory that is unwritable or nearly full" },
  ports: { finds: "A port in use or a foreign address, while the node is stopped" },
  node: { finds: "A running node that is sealed, knows no leader, or would not unseal again" },
} as const satisfies Readonly<Record<string, Check>>;

/** By `doctor`, on its way to the region. */
const client = {
  connection: { finds: "No node responds" },
  credentials: { finds: "The token is rejected" },
} as const satisfies Readonly<Record<string, Check>>;

/** From `Status` alone, so a client can evaluate them too while there is no leader to do it. */
const status = {
  quorum: {
    title: "Quorum",
    finds: "No leader, or no tolerance for a failure",
    stopsApplications: true,
    alert: {
      name: "HoldfastNoLeader",
      severity: "critical",
      after: "1m",
      on: "error",
      summary: "INSTANCE knows no leader, and serves no requests.",
      runbook:
        "Bring back a majority of the voters. If only this node is affected, check its peer port and certificate.",
    },
  },
  members: {
    title: "Nodes",
    finds: "A member that is down",
    alert: {
      name: "HoldfastMemberUnreachable",
      severity: "warning",
      after: "2m",
      summary: "There is no contact with member MEMBER.",
      runbook: "Restart the member or repair its network; replace it if its disk is lost.",
    },
  },
  seal: {
    title: "Seal",
    finds: "A sealed member",
    stopsApplications: true,
    alert: {
      name: "HoldfastSealed",
      severity: "critical",
      after: "5m",
      summary: "MEMBER is sealed.",
      runbook: "Run `holdfast unseal` on the node, or repair the key source that its log names.",
    },
  },
  clocks: {
    title: "Clocks",
    finds: "A member's clock over 10 s off; stored time that is ahead of the clocks",
    alert: {
      name: "HoldfastClockSkew",
      severity: "warning",
      after: "5m",
      summary: "A member's clock, or the region's stored time, is more than 10 s off.",
      runbook: "Repair the time synchronization of the machine that `holdfast doctor` names.",
    },
  },
  disk: {
    title: "Disk space",
    finds: "A member that is low on space",
    stopsApplications: true,
    alert: {
      name: "HoldfastDiskLow",
      severity: "critical",
      after: "1m",
      summary: "The disk of MEMBER is nearly full, and writes are about to be rejected.",
      runbook:
        "Enlarge the volume, or lower `audit.keptMiB`. Delete nothing in the data directory.",
    },
  },
  certificates: {
    title: "Certificates",
    finds: "A certificate in use that has expired, or expires within 14 days",
    stopsApplications: true,
    alert: {
      name: "HoldfastCertificateExpired",
      severity: "critical",
      after: "1m",
      on: "error",
      summary: "A certificate of MEMBER has expired.",
      runbook: "Replace its files; no restart is needed.",
    },
  },
  versions: {
    title: "Versions",
    finds: "An unfinished upgrade",
    alert: {
      name: "HoldfastVersionsDiffer",
      severity: "warning",
      after: "1d",
      summary: "The members run different releases.",
      runbook: "Finish the upgrade.",
    },
  },
  backups: {
    title: "Backups",
    finds: "No schedule, a failure, or no verified backup for two intervals",
    alert: {
      name: "HoldfastBackupFailing",
      severity: "warning",
      after: "30m",
      on: "error",
      summary: "Scheduled backups fail.",
      runbook: "`holdfast status` has the cause. Check the destination's space and credentials.",
    },
  },
  hold: {
    title: "Recovery hold",
    finds: "A restored or forced region that has not been resumed",
    alert: {
      name: "HoldfastOnHold",
      severity: "warning",
      after: "1h",
      summary: "A recovered cluster is on hold, so it runs no rotations, backups or webhooks.",
      runbook:
        "Make sure that the original cluster is stopped, then run `holdfast cluster resume`.",
    },
  },
} as const satisfies Readonly<Record<string, RegionCheck>>;

/** Only by the leader. */
const leader = {
  unsealing: {
    title: "Unsealing",
    finds: "A member whose configured key would not unseal it after a restart",
    stopsApplications: true,
    alert: {
      name: "HoldfastWouldStaySealed",
      severity: "warning",
      after: "15m",
      summary: "MEMBER would stay sealed after a restart.",
      runbook: "Give the node the current unseal key, as `holdfast doctor` says.",
    },
  },
  audit: {
    title: "Audit log",
    finds: "A member that cannot write its audit log",
    stopsApplications: true,
    alert: {
      name: "HoldfastAuditUnwritable",
      severity: "critical",
      after: "1m",
      summary: "MEMBER cannot write its audit log, so it returns no values.",
      runbook:
        "Free space in the audit directory, or repair its permissions. The node's log has the cause.",
    },
  },
  rotations: {
    title: "Rotations",
    finds: "A rotation that failed, or is being retried",
    needs: "ListRotations",
    alert: {
      name: "HoldfastRotationFailed",
      severity: "warning",
      after: "15m",
      on: "error",
      summary: "The latest rotation of a secret failed.",
      runbook:
        "Run `holdfast rotation list --failed`, fix the cause that `rotation show` names, then `rotation retry`.",
    },
  },
  deadlines: {
    title: "Rotation deadlines",
    finds: "A rotation that is overdue",
    needs: "ListRotations",
    alert: {
      name: "HoldfastRotationOverdue",
      severity: "warning",
      after: "1h",
      summary: "A rotation is overdue.",
      runbook:
        "Run `holdfast rotation list`, then `holdfast rotation check` on the overdue secrets.",
    },
  },
  webhooks: {
    title: "Webhooks",
    finds: "A webhook that cannot deliver",
    needs: "ListWebhooks",
    alert: {
      name: "HoldfastWebhookFailing",
      severity: "warning",
      after: "30m",
      summary: "A webhook cannot deliver.",
      runbook:
        "Run `holdfast webhook list`, then `webhook show` and `webhook test` on the failing one.",
    },
  },
  replication: {
    title: "Replication",
    finds: "A link with an `Error` in `region status`, or over 5 s behind",
    needs: "ListRegions",
    alert: {
      name: "HoldfastReplicationFailing",
      severity: "warning",
      after: "5m",
      on: "error",
      summary: "Replication to REGION fails.",
      runbook: "`holdfast region status` has the cause and the fix.",
    },
  },
  orphans: {
    title: "Unreplicated writes",
    finds: "Orphans that this region or a linked one retains",
    needs: "ListRegions",
    alert: {
      name: "HoldfastOrphansRetained",
      severity: "warning",
      after: "1h",
      summary: "REGION retains writes that a failover or a restore replaced.",
      runbook: "Run `holdfast region orphans list` there, then adopt or discard each.",
    },
  },
  failover: {
    title: "Failover",
    finds: "A linked region that is not ready to take over",
    needs: "CheckReadiness",
    alert: {
      name: "HoldfastRegionNotReady",
      severity: "warning",
      after: "15m",
      summary: "A failover to REGION would break something.",
      runbook:
        "Run `holdfast region readiness`. Silence this alert for a region that is not a failover target.",
    },
  },
  standby: {
    title: "Standby",
    finds: "The warnings of a linked region's readiness",
    needs: "CheckReadiness",
    alert: {
      name: "HoldfastStandbyIncomplete",
      severity: "warning",
      after: "1d",
      summary: "REGION has warnings of its own, or lacks something that this region has.",
      runbook: "Run `holdfast region readiness`, and follow its warnings.",
    },
  },
} as const satisfies Readonly<Record<string, RegionCheck>>;

export interface RegionPair {
  /** The region that might be lost. */
  readonly from: string;
  readonly to: string;
}

export interface ReadinessCheck {
  /** Default: it would stop an application or lose a write, so the region is not ready. */
  readonly isWarning?: true;
  /** What a caller must be allowed to see its examples. */
  readonly names?: readonly PublicOperationName[];
  readonly summary: string;
  /** Where to do what. */
  readonly fixes: readonly (readonly [where: keyof RegionPair, what: string])[];
}

const secrets = ["ListSecrets"] as const;

/** By the leader, for a failover from `FROM` to `TO`. In the order in which they are best fixed. */
const readiness = {
  unreachable: {
    summary: "Errors on the link to TO, which could not be checked",
    fixes: [["from", "holdfast region status"]],
  },
  upgrade_needed: {
    summary: "Regions that accept no replicas from rules until all of their nodes are upgraded",
    fixes: [["to", "holdfast cluster status"]],
  },
  identities_not_shared: {
    summary: "Regions that lack the principals, policies and keys of FROM",
    fixes: [
      ["from", "holdfast region identities share TO"],
      ["to", "holdfast region identities follow FROM"],
    ],
  },
  target_failing: {
    summary: "Errors in TO that stop applications now or after a restart",
    fixes: [["to", "holdfast doctor"]],
  },
  no_replica: {
    names: secrets,
    summary: "Secrets with no replica in TO",
    fixes: [["from", "holdfast region protect --to TO"]],
  },
  failed_replica: {
    names: secrets,
    summary: "Secrets whose replication to TO failed (remove the cause, then retry)",
    fixes: [["from", "holdfast region compare TO"]],
  },
  lagging_replica: {
    names: secrets,
    summary: "Secrets whose replica in TO is behind",
    fixes: [["from", "holdfast region status"]],
  },
  key_unusable: {
    names: ["ListKeys"],
    summary: "Keys of replicas that are disabled or missing in TO",
    fixes: [["to", "holdfast key enable KEY"]],
  },
  rotation_function_missing: {
    names: secrets,
    summary: "Rotations whose function is not registered, or not allowed, in TO",
    fixes: [["to", "holdfast rotation function register NAME --url URL"]],
  },
  rotation_superuser_missing: {
    names: secrets,
    summary: "Rotations whose superuser secret (masterarn) has no replica in TO",
    fixes: [["from", "holdfast region protect --to TO --prefix SUPERUSER"]],
  },
  rotation_principal_missing: {
    names: secrets,
    summary:
      "Rotations that read a superuser secret as the configuration file's administrator, who " +
      "does not exist in TO (configure them again as a user or role)",
    fixes: [["from", "holdfast secret rotate SECRET --function FUNCTION"]],
  },
  stand_in_missing: {
    summary: "Regions that reject requests which are signed for FROM or use its ARNs",
    fixes: [["to", "holdfast region stand-in enable FROM"]],
  },
  regional_policy: {
    names: ["ListSecrets", "ListPrincipals", "ListGroups", "ListPolicies", "ListKeys"],
    summary: "Policies that name FROM and not TO",
    fixes: [["to", "holdfast region stand-in enable FROM"]],
  },
  replica_key_differs: {
    names: secrets,
    summary: "Replicas under another key, to which policies that name only FROM grant nothing",
    fixes: [["from", "holdfast secret replicate SECRET TO=KEY"]],
  },
  no_shared_host_name: {
    summary: "Host names of FROM, none of which TO accepts",
    fixes: [["to", "restart every node with --host-name NAME, or with NAME in hostNames"]],
  },
  host_name_missing: {
    isWarning: true,
    summary: "Host names of FROM that TO does not accept",
    fixes: [["to", "restart every node with --host-name NAME, or with NAME in hostNames"]],
  },
  webhook_missing: {
    isWarning: true,
    names: ["ListWebhooks"],
    summary: "Webhooks that TO lacks",
    fixes: [["to", "holdfast webhook create NAME --url URL"]],
  },
  backups_missing: {
    isWarning: true,
    summary: "Regions that take no scheduled backups, although FROM does",
    fixes: [["to", "restart every node with --backup-to DESTINATION, or with a backup section"]],
  },
  sso_missing: {
    isWarning: true,
    summary: "Single sign-on providers that the console of TO does not offer",
    fixes: [["to", "restart every node with PROVIDER in console.sso"]],
  },
  target_at_risk: {
    isWarning: true,
    summary: "Other findings of TO",
    fixes: [["to", "holdfast doctor"]],
  },
  target_not_checked: {
    isWarning: true,
    summary: "Regions that report no health or settings until their leader is upgraded",
    fixes: [["to", "holdfast doctor"]],
  },
} as const satisfies Readonly<Record<string, ReadinessCheck>>;

export const healthChecks = { node, client, status, leader, readiness };

export type CheckGroup = keyof typeof healthChecks;
export type CheckOf<Group extends CheckGroup> = Group extends CheckGroup
  ? keyof (typeof healthChecks)[Group]
  : never;

export function checksOf<Group extends CheckGroup>(group: Group): readonly CheckOf<Group>[] {
  return Object.keys(healthChecks[group]) as CheckOf<Group>[];
}

/** The checks of a running region. A map, because a newer server may name others. */
export const regionChecks: ReadonlyMap<string, RegionCheck> = new Map(
  Object.entries({ ...status, ...leader }),
);

export const readinessChecks: ReadonlyMap<string, ReadinessCheck> = new Map(
  Object.entries(readiness),
);
