// The group of checks.ts that `region readiness` reports.
import type { ReadinessFinding } from "../../generated/public-contract.ts";
import type { PublicOperationName } from "../operations.ts";
import type { Verdict } from "../verdict.ts";
import { commandLine, quotedCommand } from "../commands/remedy.ts";

export interface RegionPair {
  /** The region that might be lost. */
  readonly from: string;
  readonly to: string;
}

export interface ReadinessCheck {
  /** Unless set, the region is not ready: the problem would stop an application or lose data. */
  readonly isWarning?: true;
  /** Something could not be assessed, so the verdict is incomplete. */
  readonly isGap?: true;
  /** The operations that a caller must be allowed to call to see the finding's examples. */
  readonly names?: readonly PublicOperationName[];
  readonly summary: string;
  /** The steps that fix the problem, each with the region to run it in. */
  readonly fixes: readonly (readonly [where: keyof RegionPair, what: string])[];
  /** Replaces `fixes` if `from` is the primary of no secret, and so is probably the standby. */
  readonly standbyFixes?: ReadinessCheck["fixes"];
  /** Replaces `fixes` during a takeover, when a rule towards `to` would outlast the failback. */
  readonly takeoverFixes?: ReadinessCheck["fixes"];
}

export interface AssessedPair extends RegionPair {
  /** The number of secrets whose primary region is `from`, if it is known. */
  readonly secrets?: number;
  /** Whether `from` has taken over from `to`, and has yet to fail back. */
  readonly isTakeover?: boolean;
}

const secrets = ["ListSecrets"] as const;

/** The leader's checks for a failover from `FROM` to `TO`, in the best order to fix them. */
export const readiness = {
  unreachable: {
    isGap: true,
    summary: "Errors on the link to TO, which could not be checked",
    fixes: [
      ["from", commandLine("region status")],
      [
        "to",
        "start and unseal its nodes, upgrade them if they are too old, or repair the connection between the region ports",
      ],
    ],
  },
  only_replicas: {
    isGap: true,
    summary: "Replicas in FROM, which is the primary region of no secret and so had none to assess",
    fixes: [
      ["to", commandLine("region readiness", { to: "FROM" })],
      ["from", commandLine("region compare", "TO")],
    ],
  },
  identities_not_shared: {
    summary:
      "Regions that lack the principals, policies and keys of FROM, and would lose their own by following it",
    fixes: [
      ["from", commandLine("region invite", { standby: true })],
      ["to", commandLine("region join", "TOKEN")],
    ],
    standbyFixes: [
      ["to", commandLine("region readiness", { to: "FROM" })],
      [
        "from",
        `only if this region, which has no secrets of its own, is to be the primary, run ${quotedCommand("region invite", { standby: true })}`,
      ],
      [
        "to",
        `only in that case, run ${quotedCommand("region join", "TOKEN")}, which deletes the users and credentials of TO`,
      ],
    ],
  },
  link_missing: {
    summary:
      "Regions with replicas that TO is not linked with, and could neither ask nor update after a failover",
    fixes: [
      ["to", commandLine("region invite")],
      [
        "to",
        `create one such token for each of those regions, and run ${quotedCommand("region join", "TOKEN")} in that region`,
      ],
    ],
  },
  target_failing: {
    summary: "Errors in TO that stop applications now or after a restart",
    fixes: [["to", commandLine("doctor")]],
  },
  clock_differs: {
    summary:
      "Clocks that differ from that of FROM, so that signed requests, sessions and expiry would fail",
    fixes: [["to", "synchronize the clocks of both regions, as with NTP"]],
  },
  no_replica: {
    names: secrets,
    summary: "Secrets with no replica in TO",
    fixes: [["from", commandLine("region protect", { to: "TO" })]],
    takeoverFixes: [["from", commandLine("secret replicate", "SECRET", "TO")]],
  },
  environment_source_missing: {
    names: secrets,
    summary: "Secrets that a replicated environment needs, and that have no replica in TO",
    fixes: [["from", commandLine("region protect", { to: "TO", prefix: "SOURCE*" })]],
    takeoverFixes: [["from", commandLine("secret replicate", "SOURCE", "TO")]],
  },
  failed_replica: {
    names: secrets,
    summary: "Secrets whose replication to TO failed (remove the cause, then retry)",
    fixes: [["from", commandLine("region compare", "TO")]],
  },
  lagging_replica: {
    names: secrets,
    summary: "Secrets whose replica in TO is behind",
    fixes: [
      ["from", commandLine("region status")],
      ["from", "wait until nothing is pending, or else check the load and disks of both leaders"],
    ],
  },
  key_deletion_pending: {
    names: ["ListKeys"],
    summary: "Keys that TO will destroy, although FROM keeps them",
    fixes: [["to", commandLine("key restore", "KEY")]],
  },
  key_not_disabled: {
    isWarning: true,
    names: ["ListKeys"],
    summary: "Keys that are disabled in FROM, but still work in TO",
    fixes: [["to", commandLine("key disable", "KEY")]],
  },
  key_unusable: {
    names: ["ListKeys"],
    summary: "Keys of replicas that are disabled or missing in TO",
    fixes: [["to", commandLine("key enable", "KEY")]],
  },
  application_key_unusable: {
    names: ["ListKeys"],
    summary: "Keys that applications use, and that TO cannot use for them",
    fixes: [
      ["from", commandLine("key show", "KEY")],
      ["to", commandLine("key enable", "KEY")],
    ],
  },
  application_key_without_backup: {
    isWarning: true,
    names: ["ListKeys"],
    summary:
      "Keys that applications use, and whose active version is in no verified backup of FROM",
    fixes: [["from", "schedule backups, or wait for the next one"]],
  },
  rotation_function_missing: {
    names: secrets,
    summary: "Rotations whose function is not registered, or not allowed, in TO",
    fixes: [["to", commandLine("rotation function create", "NAME", { url: "URL" })]],
  },
  rotation_superuser_missing: {
    names: secrets,
    summary: "Rotations and leases whose superuser secret (masterarn) has no replica in TO",
    fixes: [["from", commandLine("region protect", { to: "TO", prefix: "SUPERUSER*" })]],
    takeoverFixes: [["from", commandLine("secret replicate", "SUPERUSER", "TO")]],
  },
  rotation_principal_missing: {
    names: secrets,
    summary:
      "Rotations and leases that read a superuser secret as the configuration file's administrator, who " +
      "does not exist in TO (configure them again as a user or role; for leases, with lease update)",
    fixes: [["from", commandLine("secret rotate", "SECRET", { function: "FUNCTION" })]],
  },
  stand_in_missing: {
    summary: "Regions that reject requests which are signed for FROM or use its ARNs",
    fixes: [["to", commandLine("region stand-in enable", "FROM")]],
  },
  regional_policy: {
    names: ["ListSecrets", "ListPrincipals", "ListGroups", "ListPolicies", "ListKeys"],
    summary: "Policies that name FROM and not TO",
    fixes: [["to", commandLine("region stand-in enable", "FROM")]],
  },
  replica_key_differs: {
    names: secrets,
    summary: "Replicas under another key, to which policies that name only FROM grant nothing",
    fixes: [["from", commandLine("secret replicate", "SECRET", "TO=KEY")]],
  },
  no_shared_host_name: {
    summary: "Host names of FROM, none of which TO accepts",
    fixes: [["to", "restart every node with --host-name NAME, or with NAME in hostNames"]],
  },
  certificate_name_missing: {
    summary: "Host names that the certificate of FROM covers, and that of TO does not",
    fixes: [["to", "replace the files of tls.server on every node with a certificate for NAME"]],
  },
  provider_not_allowed: {
    names: ["ListIdentityProviders"],
    summary:
      "Identity providers whose keys TO may not fetch, so that their tokens would be rejected",
    fixes: [["to", "restart every node with HOST in outbound.identityProviderHosts"]],
  },
  sso_redirect_differs: {
    summary: "Console URLs of FROM that TO does not use, so that single sign-on would fail there",
    fixes: [["to", "restart every node with the console enabled, and URL in console.url"]],
  },
  backups_missing: {
    summary: "Regions that take no scheduled backups, although FROM does",
    fixes: [["to", "restart every node with --backup-to DESTINATION, or with a backup section"]],
  },
  primary_inactive: {
    isWarning: true,
    names: secrets,
    summary: "Secrets that FROM cannot change, because their primary region is still TO",
    fixes: [["from", commandLine("region failover", { to: "FROM", from: "TO" })]],
  },
  host_name_missing: {
    isWarning: true,
    summary: "Host names of FROM that TO does not accept",
    fixes: [["to", "restart every node with --host-name NAME, or with NAME in hostNames"]],
  },
  webhook_missing: {
    isWarning: true,
    names: ["ListWebhooks"],
    summary: "Webhooks that TO lacks, because a linked region is not upgraded",
    fixes: [["from", "finish the upgrade of this region and of every linked one"]],
  },
  console_url_differs: {
    isWarning: true,
    summary: "Console URLs of FROM that TO does not use in its links",
    fixes: [["to", "restart every node with the console enabled, and URL in console.url"]],
  },
  sso_missing: {
    isWarning: true,
    summary: "Single sign-on providers that the console of TO does not offer",
    fixes: [["to", "restart every node with PROVIDER in console.sso"]],
  },
  outbound_host_missing: {
    isWarning: true,
    summary: "Hosts of identity providers, webhooks and functions that only FROM may call (*: any)",
    fixes: [["to", "restart every node with the same outbound and rotation.functionHosts as FROM"]],
  },
  limit_lower: {
    isWarning: true,
    summary: "Limits of FROM that are lower in TO",
    fixes: [["to", "restart every node with these limits"]],
  },
  target_at_risk: {
    isWarning: true,
    summary: "Other findings of TO",
    fixes: [["to", commandLine("doctor")]],
  },
} as const satisfies Readonly<Record<string, ReadinessCheck>>;

/** `findings` are those that make a region not ready. */
export function readinessVerdict(findings: readonly ReadinessFinding[]): Verdict {
  const checks: Readonly<Partial<Record<string, ReadinessCheck>>> = readiness;
  const gaps = findings.filter(({ kind = "" }) => checks[kind]?.isGap);
  return {
    findings: findings.length - gaps.length,
    gaps: gaps.map(({ summary = "", count = 0 }) => `${summary}: ${count}.`),
  };
}
