// Every health check, by where it runs. `doctor`, `status`, `region readiness`, the console, the
// metrics, the alert rules and the manual all read this table. The evaluators are typed by it, and
// a row without a test of its cause and remedy fails test/core/health. The names are public: JSON
// output and metric labels.
import type { Check, RegionCheck } from "./check-row.ts";
import { leader } from "./leader-checks.ts";
import { readiness, type ReadinessCheck } from "./readiness-checks.ts";
import { commandLine } from "../commands/remedy.ts";

/** Run by `doctor --data-dir` on a node's machine. They need no credential and no running node. */
const node = {
  configuration: {
    finds:
      "An invalid key, a file that cannot be read, or a data directory that is lost or marked as unusable",
  },
  certificates: { finds: "A wrong key, usage, name or issuer; expiry of a certificate or its CA" },
  "file-modes": { finds: "Keys, credentials or data that other users can access" },
  "key-program": { finds: "A key program that fails to wrap and unwrap a test key" },
  disk: { finds: "A data or audit directory that is unwritable or nearly full" },
  ports: { finds: "A port in use or a foreign address, while the node is stopped" },
  node: {
    finds: "A running node that is sealed, knows no leader, or would not serve after a restart",
  },
} as const satisfies Readonly<Record<string, Check>>;

/** Run by `doctor` with its own connection to the region. */
const client = {
  connection: { finds: "No node responds" },
  credentials: { finds: "The token is rejected" },
  environments: {
    finds:
      "An environment that cannot be read, unprotected production, or a token that cannot read its environment",
  },
  shares: {
    finds: "A share that is unused, opens another environment or bypasses an approval rule",
  },
} as const satisfies Readonly<Record<string, Check>>;

/** Need only `Status`, so a client can also evaluate them while there is no leader. */
const status = {
  quorum: {
    title: "Quorum",
    finds: "No leader, or no tolerance for the failure of a node or a site",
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
      runbook: `Run \`${commandLine("unseal")}\` on the node, or repair the key source that its log names.`,
    },
  },
  clocks: {
    title: "Clocks",
    finds:
      "A member's clock over 10 s off; clocks that differ from the caller's by over a minute; stored time that is ahead of the clocks",
    alert: {
      name: "HoldfastClockSkew",
      severity: "warning",
      after: "5m",
      summary: "A member's clock, or the region's stored time, is more than 10 s off.",
      runbook: `Repair the time synchronization of the machine that \`${commandLine("doctor")}\` names.`,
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
      summary: "The disk of MEMBER is nearly full, so as the leader it rejects writes.",
      runbook:
        "Enlarge the volume, or move other programs' files off it. If an audit archive or collector fails, repair it, and the node deletes the audit files that it kept for it. Delete nothing in the data directory.",
    },
  },
  certificates: {
    title: "Certificates",
    finds:
      "A certificate in use that has expired, or expires within 14 days; certificate files that the next start could not use",
    stopsApplications: true,
    alert: {
      name: "HoldfastCertificateExpired",
      severity: "critical",
      after: "1m",
      on: "error",
      summary: "A certificate of MEMBER has expired, or its files cannot be used.",
      runbook: "Replace its files; no restart is needed.",
    },
  },
  versions: {
    title: "Versions",
    finds: "An unfinished upgrade: different releases, or a feature level that is held",
    alert: {
      name: "HoldfastVersionsDiffer",
      severity: "warning",
      after: "1d",
      summary: "The members run different releases, or `maxFeatureLevel` holds the region.",
      runbook: "Finish the upgrade.",
    },
  },
  backups: {
    title: "Backups",
    finds:
      "No schedule and no `--no-backups`, a failure, or no readable backup from the last two intervals",
    alert: {
      name: "HoldfastBackupFailing",
      severity: "warning",
      after: "30m",
      on: "error",
      summary: "Scheduled backups fail, or a member has none scheduled.",
      runbook: `\`${commandLine("status")}\` has the cause. Check the destination's space and credentials.`,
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
      runbook: `Make sure that the original cluster is stopped, then run \`${commandLine("cluster resume")}\`.`,
    },
  },
} as const satisfies Readonly<Record<string, RegionCheck>>;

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
