// The group of checks.ts that only the leader runs.
import { commandLine } from "../commands/remedy.ts";
import type { RegionCheck } from "./check-row.ts";

export const leader = {
  restart: {
    title: "Restart",
    finds: "A member that would not start again with its configuration and files as they are now",
    // The findings quote the member's paths and configuration.
    needs: "ListRegions",
    alert: {
      name: "HoldfastWouldNotStart",
      severity: "warning",
      after: "15m",
      summary: "MEMBER would not start again.",
      runbook: `Correct what \`${commandLine("doctor")}\` names, before the node is restarted.`,
    },
  },
  unsealing: {
    title: "Unsealing",
    finds:
      "A member whose key file, passphrase file or key program would not unseal it after a restart",
    stopsApplications: true,
    alert: {
      name: "HoldfastWouldStaySealed",
      severity: "warning",
      after: "15m",
      summary: "MEMBER would stay sealed after a restart.",
      runbook: `Give the node the current unseal key, or repair its key program, as \`${commandLine("doctor")}\` says.`,
    },
  },
  "key-storage": {
    title: "Key storage",
    finds:
      "A member whose data directory has an unseal key or admin.env, unless it runs with `--dev`",
    // The findings quote the member's paths.
    needs: "ListRegions",
    alert: {
      name: "HoldfastKeyBesideData",
      severity: "warning",
      after: "1d",
      summary: "A copy of the data directory of MEMBER would reveal secrets.",
      runbook: `Run \`${commandLine("cluster move-keys")}\` on its machine, as \`${commandLine("doctor")}\` says.`,
    },
  },
  jobs: {
    title: "Background jobs",
    finds: "A background job of a member that hangs, or fails in a way that no other check reports",
    alert: {
      name: "HoldfastJobFailing",
      severity: "warning",
      after: "15m",
      summary: "A background job of MEMBER fails or hangs.",
      runbook: `\`${commandLine("doctor")}\` names the job, and the node's log shows where it failed.`,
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
  "audit-shipping": {
    title: "Audit shipping",
    finds:
      "An audit collector or archive that fails, is 10 minutes behind, or missed records in the last day; none in a region of several sites",
    alert: {
      name: "HoldfastAuditShippingBehind",
      severity: "warning",
      after: "5m",
      summary: "Audit records of MEMBER do not reach their collector or archive.",
      runbook:
        "Repair the destination before the records fill the disk or exceed `audit.keptMiB`. The node's log has the cause.",
    },
  },
  expiry: {
    title: "Expiry",
    finds: "A token or access key in use, a certificate, a CA or a secret that expires soon",
    alert: {
      name: "HoldfastExpiring",
      severity: "warning",
      after: "15m",
      summary: "Something of the kind KIND expires soon, or has expired.",
      runbook: `Run \`${commandLine("doctor")}\`, which names each that you may see, with the command that renews it. Tokens need an administrator.`,
    },
  },
  "ca-rotation": {
    title: "CA rotation",
    finds: "A rotation of the region's CA that is unfinished",
    alert: {
      name: "HoldfastCaRotationUnfinished",
      severity: "warning",
      after: "7d",
      summary: "A rotation of the region's CA is unfinished, so two CAs are trusted.",
      runbook: `\`${commandLine("cluster rotate-ca", "status")}\` shows who is behind, and the next step.`,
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
      runbook: `Run \`${commandLine("rotation list", { failed: true })}\`, fix the cause that \`rotation show\` names, then \`rotation retry\`.`,
    },
  },
  deadlines: {
    title: "Rotation deadlines",
    finds: "A rotation that is overdue, or has an objection",
    needs: "ListRotations",
    alert: {
      name: "HoldfastRotationOverdue",
      severity: "warning",
      after: "1h",
      summary: "A rotation is overdue.",
      runbook: `Run \`${commandLine("rotation list")}\`, then \`${commandLine("rotation check")}\` on the overdue secrets.`,
    },
  },
  leases: {
    title: "Leases",
    finds:
      "A leased secret whose logins cannot be created or revoked, differ from its role, or outlast their holder's access",
    needs: "ListLeases",
    alert: {
      name: "HoldfastLeasesFailing",
      severity: "warning",
      after: "5m",
      summary: "A leased secret cannot create or revoke its logins.",
      runbook: `\`${commandLine("lease list")}\` has the database's message. Revocation resumes once its cause is fixed.`,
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
      runbook: `Run \`${commandLine("webhook list")}\`, then \`webhook show\` and \`webhook test\` on the failing one.`,
    },
  },
  syncs: {
    title: "Syncs",
    finds:
      "A sync that fails, that has missed a change while paused, that a recovery has paused, or that a standby could not continue",
    alert: {
      name: "HoldfastSyncFailing",
      severity: "warning",
      after: "15m",
      summary: "A sync does not keep its destination current.",
      runbook: `\`${commandLine("sync list")}\` has the cause and the remedy.`,
    },
  },
  addresses: {
    title: "Addresses",
    finds:
      "An identity provider of an earlier release whose unverified addresses are believed, or an address that two accounts got in different regions",
    needs: "ListIdentityProviders",
    alert: {
      name: "HoldfastAddressesUnverified",
      severity: "warning",
      after: "7d",
      summary: "An address may give rights to the wrong person.",
      runbook: `Run \`${commandLine("doctor")}\`, which names the provider or the dispute, and the command that settles it.`,
    },
  },
  keys: {
    title: "Keys",
    finds:
      "A key that is in use and is to be deleted, or a key of applications that is in no backup or whose rotation waits",
    needs: "ListKeys",
    alert: {
      name: "HoldfastKeyAtRisk",
      severity: "warning",
      after: "1d",
      summary: "A key that is in use is to be deleted, lacks a backup, or is not rotated.",
      runbook: `\`${commandLine("doctor")}\` names the key, and says what to do.`,
    },
  },
  exposure: {
    title: "Exposure",
    finds: "A value or credential that is unchanged since a restore with new keys",
    needs: "ListExposures",
    alert: {
      name: "HoldfastStillExposed",
      severity: "warning",
      after: "1h",
      summary: "The region's former keys reveal values or credentials that it still has.",
      runbook: `Change or delete each one that \`${commandLine("cluster exposed")}\` lists.`,
    },
  },
  "follow-ups": {
    title: "Follow-ups",
    finds: "Something that a restore, a failover or a theft has left to do",
    needs: "ListRegions",
    alert: {
      name: "HoldfastFollowUpOpen",
      severity: "warning",
      after: "15m",
      summary: "A restore, a failover or a theft has left something to do.",
      runbook: `Run \`${commandLine("doctor")}\`, which names each follow-up with its remedy.`,
    },
  },
  replication: {
    title: "Replication",
    finds:
      "A link with an `Error` in `region status`, over 5 s behind, or on which nothing arrives",
    needs: "ListRegions",
    alert: {
      name: "HoldfastReplicationFailing",
      severity: "warning",
      after: "5m",
      on: "error",
      summary: "Replication to REGION fails.",
      runbook: `\`${commandLine("region status")}\` has the cause and the fix.`,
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
      runbook: `Run \`${commandLine("region orphans list")}\` there, then adopt or discard each.`,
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
      runbook: `Run \`${commandLine("region readiness")}\`. Silence this alert for a region that is not a failover target.`,
    },
  },
  standby: {
    title: "Standby",
    finds: "The warnings of a linked region's readiness that no other check reports",
    needs: "CheckReadiness",
    alert: {
      name: "HoldfastStandbyIncomplete",
      severity: "warning",
      after: "1d",
      summary: "REGION has warnings of its own, or lacks something that this region has.",
      runbook: `Run \`${commandLine("region readiness")}\`, and follow its warnings.`,
    },
  },
} as const satisfies Readonly<Record<string, RegionCheck>>;
