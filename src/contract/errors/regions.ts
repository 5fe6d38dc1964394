// Errors of replicas, region peering, shared identities and orphans.
import {
  accessDenied,
  error,
  invalidParameter,
  invalidState,
  notFound,
  unavailable,
  type ErrorStatus,
  limitExceeded,
} from "./error-row.ts";
import { quotedCommand } from "../commands/remedy.ts";

const peeringTokenProblems = {
  malformed: "The peering token is malformed: it must be one line that starts with hfr_.",
  unknown: "The peering token is not known, or was used already. Create a new one.",
  expired: "The peering token has expired. Create a new one.",
  revoked:
    "The peering token has ended, because its creator was signed out or lost the permission. Create a new one.",
};

const peeringProblems = {
  same_region: "the other region has the same name as this one",
  other_account: "the other region belongs to another account",
  malformed: "the other region sent an invalid name, cluster ID or public key",
  not_authentic: "the other region failed to prove its identity",
  not_listening: "no node of this region has an address for other regions (listen.region)",
  too_many: "this region has reached its limit of peer regions",
};

const standbyProblems = {
  unconfirmed: (region: string): string =>
    `This token would replace this region's principals, policies and credentials with those of ${region}. To confirm that, run ${quotedCommand("region join", "TOKEN")} with the command line of this release.`,
  inactive: (region: string): string =>
    `Only the active region, ${region}, can invite a standby. If it is lost, run ${quotedCommand("region failover")} first.`,
  takeover: (region: string): string =>
    `The inviting region has taken over from ${region}. Rebuild that region or fail back before you add a standby. If it will never return, run ${quotedCommand("region forget", region)} in the inviting region, and repeat this command.`,
  shared: (region: string): string =>
    `This region shares the identities that ${region} manages, and would lose them. Create the token in ${region}, and use it in the region that is to be the standby.`,
};

const replicaConflict: ErrorStatus = ["FAILED_PRECONDITION", "InvalidParameterException"];

export const regionErrors = {
  invalid_replica_region: error(invalidParameter, "Invalid replica region."),
  not_a_replica: error(
    invalidState,
    "Operation not permitted on a primary secret. Call must be made in replica secret's region.",
  ),
  replica_read_only: error(
    replicaConflict,
    "Operation not permitted on a replica secret. Call must be made in primary secret's region.",
  ),
  region_inactive: error<{ region: string }>(
    invalidState,
    ({ region }) =>
      `This region is on standby, and ${region} is active. Create and delete secrets there. If ${region} is lost, run ${quotedCommand("region failover")} here.`,
  ),
  region_moving: error(
    unavailable,
    "Secrets are moving between this region and another. Nothing was changed; retry the request.",
  ),
  stand_in_required: error<{ region: string }>(
    invalidState,
    ({ region }) =>
      `This region is the standby of ${region} but does not stand in for it, so a new secret would get no replica. ` +
      `Run ${quotedCommand("region stand-in enable", region)}, or ${quotedCommand("region forget", region)} if it will never return.`,
  ),
  secret_has_replicas: error<{ name: string; arn?: string; regions: readonly string[] }>(
    replicaConflict,
    ({ name, arn = name, regions }) =>
      `You can't delete secret ${arn} that still has replica regions [${regions.join(", ")}].`,
  ),
  replica_release_under_way: error<{ region: string }>(
    invalidState,
    ({ region }) =>
      `${region} has not yet confirmed that this secret is no longer its replica. Nothing was ` +
      "changed; retry when it has.",
  ),

  region_unknown: error<{ region: string; isOwn?: boolean }>(notFound, ({ region, isOwn }) =>
    isOwn === true
      ? `${region} is the region that got this request. Send it to the other region, or name that one.`
      : `This region is not peered with ${region}.`,
  ),
  selection_empty: error<{ selection: string; region: string | undefined }>(
    notFound,
    ({ selection, region }) =>
      `Nothing was moved: ${selection} matches no secret${region === undefined ? "" : ` that ${region} has a replica of`}.`,
  ),
  region_too_old: error<{ region: string }>(
    invalidState,
    ({ region }) =>
      `${region} reports a feature level below 19, that of release 0.9.0. ` +
      `Upgrade every node of ${region} to 0.9.0 first, without maxFeatureLevel, or stop every node there and start the newer release. ` +
      "If it runs 0.9.0 and is replacing a node, finish that replacement.",
  ),
  region_ambiguous: error<{ regions: readonly string[] }>(invalidParameter, ({ regions }) =>
    regions.length === 0
      ? "This region is not peered with any other region."
      : `Specify the region that is unavailable: one of ${regions.join(", ")}.`,
  ),
  region_identities_differ: error(
    ["FAILED_PRECONDITION", "InvalidRequestException"],
    "The two regions do not share identities. Run the command in the other region, with its own credentials.",
  ),
  region_unreachable: error<{ reason: string }>(
    unavailable,
    ({ reason }) => `The other region cannot be reached: ${reason}`,
  ),
  region_ticket_refused: error<{ reason: keyof typeof peeringTokenProblems }>(
    accessDenied,
    ({ reason }) => peeringTokenProblems[reason],
  ),
  region_join_impossible: error<{ reason: keyof typeof peeringProblems }>(
    invalidState,
    ({ reason }) => `The regions cannot be peered: ${peeringProblems[reason]}.`,
  ),
  region_retired: error<{ region: string }>(
    invalidState,
    ({ region }) =>
      `The regions cannot be peered: ${region} was lost permanently, and its name now leads to the regions that replaced it. Create the new region under another name. ` +
      `To free the name once no client, policy or encrypted file uses it, run ${quotedCommand("region stand-in disable", region)} and ${quotedCommand("region forget", region)} in the active region.`,
  ),
  standby_impossible: error<{ reason: keyof typeof standbyProblems; region: string }>(
    invalidState,
    ({ reason, region }) => `Nothing was changed. ${standbyProblems[reason](region)}`,
  ),
  region_parcel_refused: error<{ reason: "out_of_order" | "not_authentic" }>(
    ["ABORTED", "InvalidRequestException"],
    ({ reason }) =>
      reason === "out_of_order"
        ? "The replication batch is out of order."
        : "The replication batch was not encrypted by that region for this one, or was modified.",
  ),
  too_many_rules: error<{ limit: number }>(
    ["FAILED_PRECONDITION", "LimitExceededException"],
    ({ limit }) =>
      `A region can have at most ${limit} replication rules for each other region. Use a common ` +
      "prefix or tag instead.",
  ),

  identities_not_shared: error<{ region: string }>(
    invalidState,
    ({ region }) =>
      `This region does not share identities with ${region}. To set up a standby, run ${quotedCommand("region invite", { standby: true })} ` +
      `in the region that manages them, and ${quotedCommand("region join", "TOKEN")} in the other.`,
  ),
  identities_elsewhere: error<{ region: string }>(
    invalidState,
    ({ region }) =>
      `This region's principals, policies, key aliases, syncs, webhooks and shared rotation functions are managed in ${region}. Change them there.`,
  ),
  identities_decided_here: error<{ region: string }>(
    invalidState,
    ({ region }) =>
      `${region} manages the shared identities; run this command in the region that is to follow. ` +
      `To move them, use ${quotedCommand("region switchover")}.`,
  ),

  region_keys_replaced: error<{ region: string }>(
    invalidState,
    ({ region }) =>
      `The other region has new keys, so sharing identities disables the older access keys and admin.env tokens of ${region}. ` +
      `First give an administrator a new token in ${region}: ${quotedCommand("access token create", "user/NAME")}.`,
  ),
  credential_stolen: error<{ region: string }>(
    invalidState,
    ({ region }) =>
      `Your credential is from an admin.env file, which the nodes of ${region} may have, so it is about to be disabled. ` +
      `Run ${quotedCommand("access token create", "user/NAME")}, and repeat the request with that token.`,
  ),
  region_rebuilt: error<{ region: string; here: string; source: string }>(
    invalidState,
    ({ region, here, source }) =>
      `${region} was rebuilt empty and lacks the shared identities, so it receives no secrets. ` +
      (source === region
        ? `Run ${quotedCommand("region failover", { to: here, from: region })} here, then ` +
          `${quotedCommand("region identities follow", here)} in ${region}.`
        : `Run ${quotedCommand("region identities follow", source)} in ${region}.`),
  ),

  secret_has_orphans: error(
    invalidState,
    "Unreplicated writes are retained under this ARN. Read and discard these orphans first.",
  ),
  orphan_not_adopted: error<{ region: string; reason: string }>(
    invalidState,
    ({ region, reason }) =>
      `The primary region ${region} did not confirm the new version, and the orphan is kept: ${reason}`,
  ),
  orphan_login_failed: error<{ name: string; untried?: string }>(
    invalidState,
    ({ name, untried }) =>
      untried === undefined
        ? `${name} is rotated, and its database rejects the orphan's password. Delete the orphan, or adopt it under another label.`
        : `${name} is rotated, and the orphan's value could not be tried (${untried}). If you know that it works, adopt it with the label AWSCURRENT.`,
  ),
  orphan_not_found: error(
    notFound,
    `There is no such orphan in this region. ${quotedCommand("region orphans list")} shows them, in the ` +
      "region that retains them.",
  ),
  orphan_without_secret: error(
    notFound,
    `The orphan's secret does not exist. Run ${quotedCommand("region orphans adopt", { prefix: "NAME" })}, or create a secret of its name first.`,
  ),
  orphan_without_value: error(
    invalidState,
    `This orphan holds only settings, so it has no value to adopt. Run ${quotedCommand("region orphans adopt", { prefix: "NAME" })}, or apply the settings manually and discard it.`,
  ),
  orphans_ambiguous: error(
    invalidParameter,
    "Give either an orphan's ID or prefixes. A label needs an ID.",
  ),
  orphans_of_replica: error<{ name: string; region: string }>(
    invalidState,
    ({ name, region }) =>
      `Nothing was adopted, because ${region} is the primary region of ${name}. Adopt the folder here after ${quotedCommand("region failback")} or ${quotedCommand("region switchover")} in ${region}.`,
  ),
  orphans_changed_since: error<{ names: readonly string[] }>(
    invalidState,
    ({ names }) =>
      `Nothing was adopted, because these secrets have changed since their writes were lost: ${names.slice(0, 10).join(", ")}${names.length > 10 ? " and others" : ""}. Force the adoption to replace those changes, or delete the orphans of these secrets first.`,
  ),
  too_many_orphans: error<{ limit: number }>(
    limitExceeded,
    ({ limit }) =>
      `One call handles at most ${limit} orphans. Nothing was changed; choose a narrower folder.`,
  ),
};
