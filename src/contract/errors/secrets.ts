// Errors of secrets, their versions, labels and tags, and of watching them.
import {
  alreadyExists,
  error,
  invalidParameter,
  invalidState,
  limitExceeded,
  notFound,
  unavailable,
  type ErrorStatus,
} from "./error-row.ts";
import { quotedCommand } from "../commands/remedy.ts";

const invalidRequest: ErrorStatus = ["INVALID_ARGUMENT", "InvalidRequestException"];
const labelConflict: ErrorStatus = ["FAILED_PRECONDITION", "InvalidParameterException"];

export const secretErrors = {
  invalid_name: error(
    ["INVALID_ARGUMENT", "ValidationException"],
    "Invalid name. Must be a valid name containing alphanumeric characters, or any of the following: -/_+=.@!",
  ),
  client_request_token_missing: error(
    invalidRequest,
    "You must provide a ClientRequestToken value. We recommend a UUID-type value.",
  ),
  value_missing: error(invalidRequest, "You must provide either SecretString or SecretBinary."),
  value_ambiguous: error(invalidParameter, "You can't specify both SecretString and SecretBinary."),
  invalid_filter: error<{ reason: string }>(invalidParameter, ({ reason }) => reason),
  reserved_tag_key: error<{ key: string }>(
    invalidParameter,
    ({ key }) => `The tag key ${key} uses the reserved prefix aws:, which is for system use only.`,
  ),
  duplicate_tag_key: error<{ key: string }>(
    invalidParameter,
    ({ key }) => `The tag key ${key} appears more than once.`,
  ),
  password_too_short: error(
    invalidParameter,
    "Password length is too short based on the required types.",
  ),
  password_class_excluded: error(
    invalidParameter,
    "All characters of the desired type have been excluded.",
  ),
  password_alphabet_empty: error(
    invalidParameter,
    "All characters have been excluded from selection.",
  ),
  recovery_window_out_of_range: error(
    invalidParameter,
    "RecoveryWindowInDays value must be between 7 and 30 days (inclusive).",
  ),
  recovery_window_with_force: error(
    invalidParameter,
    "You can't use ForceDeleteWithoutRecovery in conjunction with RecoveryWindowInDays.",
  ),
  label_change_missing: error(
    invalidParameter,
    "You must provide RemoveFromVersionId, MoveToVersionId or both of them.",
  ),
  batch_selection_invalid: error(
    invalidParameter,
    "Either 'SecretIdList' or 'Filters' must be provided, but not both.",
  ),
  batch_page_without_filters: error(
    invalidParameter,
    "'Filters' not specified. 'Filters' must also be specified when 'MaxResults' is provided.",
  ),
  secret_arn_mismatch: error(
    invalidParameter,
    "The ARN does not match the secret. Pass a complete ARN with the secret's name, this region and this account.",
  ),

  secret_not_found: error<{ environment?: string }>(
    notFound,
    ({ environment }) =>
      `Secrets Manager can't find the specified secret.${environment === undefined ? "" : ` For the environment, add the final slash: ${environment}`}`,
  ),
  version_not_found: error<{ versionId: string }>(
    notFound,
    ({ versionId }) =>
      `Secrets Manager can't find the specified secret value for VersionId: ${versionId}`,
  ),
  label_not_found: error<{ label: string }>(
    notFound,
    ({ label }) =>
      `Secrets Manager can't find the specified secret value for staging label: ${label}`,
  ),
  label_not_on_version: error(
    invalidState,
    "You provided a VersionStage that is not associated to the provided VersionId.",
  ),
  secret_managed: error<{ service: string; isGone: boolean }>(
    invalidState,
    ({ service, isGone }) =>
      `This secret is managed by ${service}, and you must use that service to update it.` +
      (isGone
        ? ` The service is not active in this region: register it again, or run ${quotedCommand("service release")}.`
        : ""),
  ),
  secret_name_reserved: error<{ service: string }>(
    invalidState,
    ({ service }) =>
      `Names that begin with ${service}! are reserved for secrets managed by ${service}. Use that ` +
      "service, or choose another name.",
  ),
  service_not_found: error<{ name: string }>(
    notFound,
    ({ name }) => `There is no managing service ${name}.`,
  ),
  // Terraform matches "because it was marked for deletion" and "scheduled for deletion".
  secret_deleted: error(
    invalidState,
    "You can't perform this operation on the secret because it was marked for deletion.",
  ),
  secret_already_deleted: error(
    invalidState,
    "You tried to perform the operation on a secret that's currently marked deleted.",
  ),
  secret_name_scheduled: error(
    invalidState,
    "You can't create this secret because a secret with this name is already scheduled for deletion.",
  ),
  secret_exists: error<{ name: string }>(
    alreadyExists,
    ({ name }) => `The operation failed because the secret ${name} already exists.`,
  ),
  token_in_use: error<{ token: string; arn: string }>(
    alreadyExists,
    ({ token, arn }) =>
      `You can't use ClientRequestToken ${token} because that value is already in use for a version of secret ${arn}.`,
  ),
  label_holder_required: error<{ label: string; versionId: string }>(
    labelConflict,
    ({ label, versionId }) =>
      `The parameter RemoveFromVersionId can't be empty. Staging label ${label} is currently attached ` +
      `to version ${versionId}, so you must explicitly reference that version in RemoveFromVersionId.`,
  ),
  label_not_held: error<{ label: string; versionId: string }>(
    labelConflict,
    ({ label, versionId }) =>
      `The staging label ${label} is not attached to the version ${versionId} given in RemoveFromVersionId.`,
  ),
  current_label_required: error(
    labelConflict,
    "You can only move staging label AWSCURRENT to a different secret version. It can't be completely removed.",
  ),

  invalid_change: error<{ reason: string }>(invalidParameter, ({ reason }) => reason),
  version_conflict: error(
    ["ABORTED", "PreconditionNotMetException"],
    "The secret was modified after it was read. Nothing was changed; read it again and retry.",
  ),
  batch_token_in_use: error(
    alreadyExists,
    "This ClientRequestToken was already used for a different batch. Nothing was changed; use a new token.",
  ),
  batch_too_large: error<{ changes: number; bytes: number }>(
    limitExceeded,
    ({ changes, bytes }) =>
      `A batch may have at most ${changes} changes and ${bytes} bytes. Nothing was changed; split it into several batches.`,
  ),

  too_many_labels: error<{ limit: number }>(
    limitExceeded,
    ({ limit }) =>
      `You have reached the limit of ${limit} staging labels attached to the versions of a secret.`,
  ),
  too_many_versions: error<{ limit: number }>(
    limitExceeded,
    ({ limit }) => `You have reached the limit of ${limit} versions of a secret.`,
  ),
  // The tag operations declare no LimitExceededException.
  too_many_tags: error<{ limit: number }>(
    ["RESOURCE_EXHAUSTED", "InvalidParameterException"],
    ({ limit }) => `You have reached the limit of ${limit} tags on a secret.`,
  ),
  too_many_secrets: error<{ limit: number }>(
    limitExceeded,
    ({ limit }) => `You have reached the limit of ${limit} secrets in this Region.`,
  ),
};

const watchAgain = "List the secrets again, and start a new watch without a position.";

/** AWS has no watch API: where none of its exceptions fits, the name is Holdfast's. */
export const watchErrors = {
  position_too_old: error(
    ["OUT_OF_RANGE", "PositionTooOld"],
    `The position is too old: the events after it are no longer retained. ${watchAgain}`,
  ),
  position_in_future: error(
    ["OUT_OF_RANGE", "PositionInTheFuture"],
    `The position is ahead of this region's latest event. ${watchAgain}`,
  ),
  position_elsewhere: error<{ region: string }>(
    ["FAILED_PRECONDITION", "PositionOfAnotherRegion"],
    ({ region }) =>
      `The position was issued by another region, or by ${region} before it was restored from a backup. ${watchAgain}`,
  ),
  too_many_watches: error<{ limit: number; per: "node" | "principal" }>(
    limitExceeded,
    ({ limit, per }) =>
      per === "node"
        ? `This node has reached its limit of ${limit} watch streams. Connect to another node.`
        : `You have reached the limit of ${limit} watch streams on this node. Close one, or connect to another node.`,
  ),
  watcher_too_slow: error<{ limitBytes: number }>(
    ["ABORTED", "WatcherTooSlow"],
    ({ limitBytes }) =>
      `The client fell more than ${limitBytes} bytes of events behind. Resume from the last position.`,
  ),
  watch_ended: error(
    unavailable,
    "This node closed the stream. Resume from the last position on any node.",
  ),
};
