import assert from "node:assert/strict";
import { status } from "@grpc/grpc-js";
import { describe, it } from "mocha";
import { internalError, wireStatus } from "../../src/api/wire-status.ts";
import model from "../contract/fixtures/model.json" with { type: "json" };

type Code = keyof typeof wireStatus;

/** What AWS calls each refusal, and the status it comes with where that is not 400. */
const awsTypes: Record<Code, string | readonly [string, number]> = {
  validation_failed: "ValidationException",
  invalid_name: "ValidationException",
  client_request_token_missing: "InvalidRequestException",
  value_missing: "InvalidRequestException",
  value_ambiguous: "InvalidParameterException",
  invalid_next_token: "InvalidNextTokenException",
  invalid_filter: "InvalidParameterException",
  reserved_tag_key: "InvalidParameterException",
  duplicate_tag_key: "InvalidParameterException",
  invalid_replica_region: "InvalidParameterException",
  kms_key_not_found: "InvalidParameterException",
  kms_key_elsewhere: "InvalidParameterException",
  kms_alias_invalid: "InvalidAliasNameException",
  password_too_short: "InvalidParameterException",
  password_class_excluded: "InvalidParameterException",
  password_alphabet_empty: "InvalidParameterException",
  recovery_window_out_of_range: "InvalidParameterException",
  recovery_window_with_force: "InvalidParameterException",
  label_change_missing: "InvalidParameterException",
  batch_selection_invalid: "InvalidParameterException",
  batch_page_without_filters: "InvalidParameterException",
  rotation_token_missing: "InvalidParameterException",
  rotation_rules_invalid: "InvalidParameterException",
  rotation_function_invalid: "InvalidParameterException",
  rotation_function_place_invalid: "InvalidParameterException",
  rotation_token_mismatch: "InvalidParameterException",
  external_rotation_invalid: "InvalidParameterException",
  policy_malformed: "MalformedPolicyDocumentException",
  policy_too_broad: "PublicPolicyException",
  secret_not_found: "ResourceNotFoundException",
  version_not_found: "ResourceNotFoundException",
  label_not_found: "ResourceNotFoundException",
  label_not_on_version: "InvalidRequestException",
  secret_managed: "InvalidRequestException",
  secret_name_reserved: "InvalidRequestException",
  service_not_found: "ResourceNotFoundException",
  secret_deleted: "InvalidRequestException",
  secret_already_deleted: "InvalidRequestException",
  secret_name_scheduled: "InvalidRequestException",
  secret_exists: "ResourceExistsException",
  token_in_use: "ResourceExistsException",
  label_holder_required: "InvalidParameterException",
  label_not_held: "InvalidParameterException",
  current_label_required: "InvalidParameterException",
  rotation_not_configured: "InvalidRequestException",
  rotation_unfinished: "InvalidRequestException",
  rotation_function_denied: "AccessDeniedException",
  rotation_function_unknown: "ResourceNotFoundException",
  rotation_idle: "InvalidRequestException",
  webhook_invalid: "InvalidParameterException",
  webhook_exists: "ResourceExistsException",
  webhook_not_found: "ResourceNotFoundException",
  too_many_webhooks: "LimitExceededException",
  not_a_replica: "InvalidRequestException",
  kms_key_state: "KMSInvalidStateException",
  kms_key_of_region: "UnsupportedOperationException",
  kms_key_unsupported: "UnsupportedOperationException",
  kms_key_in_use: "KMSInvalidStateException",
  kms_alias_exists: "AlreadyExistsException",
  kms_alias_not_found: "NotFoundException",
  kms_access_denied: "AccessDeniedException",
  encryption_failed: "EncryptionFailure",
  invalid_change: "InvalidParameterException",
  version_conflict: "PreconditionNotMetException",
  batch_token_in_use: "ResourceExistsException",
  batch_too_large: "LimitExceededException",
  too_many_labels: "LimitExceededException",
  too_many_versions: "LimitExceededException",
  too_many_tags: "InvalidParameterException",
  too_many_secrets: "LimitExceededException",
  too_many_of_keys: "LimitExceededException",
  request_too_large: ["RequestEntityTooLargeException", 400],
  overloaded: "ThrottlingException",
  rate_exceeded: "ThrottlingException",
  web_identity_invalid: "InvalidIdentityTokenException",
  web_identity_expired: "ExpiredTokenException",
  identity_provider_unreachable: "IDPCommunicationErrorException",
  identity_claim_rejected: "IDPRejectedClaimException",
  access_denied: "AccessDeniedException",
  entity_exists: "EntityAlreadyExistsException",
  entity_not_found: "NoSuchEntityException",
  entity_in_use: "DeleteConflictException",
  beyond_boundary: "AccessDeniedException",
  limited_session: "AccessDeniedException",
  list_without_pages: "InvalidRequestException",
  entity_not_empty: "DeleteConflictException",
  policy_version_in_use: "DeleteConflictException",
  policy_version_not_found: "NoSuchEntityException",
  access_key_not_found: "NoSuchEntityException",
  login_profile_not_found: "NoSuchEntityException",
  credential_not_found: "NoSuchEntityException",
  decision_unknown: "NoSuchEntityException",
  access_limit: "LimitExceededException",
  missing_authentication: "MissingAuthenticationTokenException",
  incomplete_signature: "IncompleteSignatureException",
  signature_replayed: "ThrottlingException",
  invalid_signature: "InvalidSignatureException",
  unrecognized_client: "UnrecognizedClientException",
  credentials_expired: "ExpiredTokenException",
  sso_failed: "UnrecognizedClientException",
  console_disabled: "InvalidRequestException",
  console_link_nested: "InvalidRequestException",
  malformed_request: "SerializationException",
  unknown_operation: "UnknownOperationException",
  operation_unimplemented: "UnknownOperationException",
  aws_call_unsupported: "UnknownOperationException",
  no_leader: ["ServiceUnavailableException", 503],
  low_space: ["InternalServiceError", 500],
  audit_unavailable: ["ServiceUnavailableException", 503],
  index_rebuilding: ["ServiceUnavailableException", 503],
  upgrade_under_way: ["ServiceUnavailableException", 503],
  records_changed: ["ServiceUnavailableException", 503],
  node_locked: ["ServiceUnavailableException", 503],
  outcome_unknown: ["InternalServiceError", 500],
  timed_out: ["ServiceUnavailableException", 503],
  decryption_failed: "DecryptionFailure",
  unknown_node: "ResourceNotFoundException",
  join_token_not_found: "ResourceNotFoundException",
  node_id_used: "ResourceExistsException",
  not_a_learner: "InvalidRequestException",
  not_a_voter: "InvalidRequestException",
  learner_behind: "InvalidRequestException",
  membership_changing: "InvalidRequestException",
  quorum_at_risk: "InvalidRequestException",
  transfer_failed: "InvalidRequestException",
  node_removed: "InvalidRequestException",
  membership_change_impossible: "InvalidRequestException",
  join_token_refused: "AccessDeniedException",
  too_many_join_tokens: "LimitExceededException",
  secret_arn_mismatch: "InvalidParameterException",
  secret_has_orphans: "InvalidRequestException",
  cluster_on_hold: "InvalidRequestException",
  backup_under_way: "LimitExceededException",
  position_too_old: "PositionTooOld",
  position_in_future: "PositionInTheFuture",
  position_elsewhere: "PositionOfAnotherRegion",
  too_many_watches: "LimitExceededException",
  watcher_too_slow: "WatcherTooSlow",
  replica_read_only: "InvalidParameterException",
  secret_has_replicas: "InvalidParameterException",
  replica_release_under_way: "InvalidRequestException",
  region_unknown: "ResourceNotFoundException",
  identities_elsewhere: "InvalidRequestException",
  region_ambiguous: "InvalidParameterException",
  region_unreachable: ["ServiceUnavailableException", 503],
  identities_not_shared: "InvalidRequestException",
  too_many_rules: "LimitExceededException",
  region_ticket_refused: "AccessDeniedException",
  region_join_impossible: "InvalidRequestException",
  region_parcel_refused: "InvalidRequestException",
  identities_decided_here: "InvalidRequestException",
  region_rebuilt: "InvalidRequestException",
  orphan_without_secret: "ResourceNotFoundException",
  orphan_not_adopted: "InvalidRequestException",
  orphan_not_found: "ResourceNotFoundException",
  orphan_without_value: "InvalidRequestException",
  watch_ended: ["ServiceUnavailableException", 503],
};

describe("wireStatus", () => {
  for (const [code, expected] of Object.entries(awsTypes)) {
    const [awsType, http] = typeof expected === "string" ? [expected, 400] : expected;

    it(`calls ${code} ${awsType}, with ${http}`, () => {
      const row = wireStatus[code as Code];

      assert.equal(row.awsType, awsType);
      assert.equal(row.http, http);
      assert.notEqual(row.grpc, status.OK);
    });
  }

  it("spells the sentence of a modelled error with a capital letter, and of no other", () => {
    for (const { awsType, awsMessageMember } of [...Object.values(wireStatus), internalError]) {
      const isModelled = model.errors.includes(awsType);

      assert.equal(awsMessageMember, isModelled ? "Message" : "message", awsType);
    }
  });

  it("says UNKNOWN only where the change may have happened", () => {
    const unknown = Object.entries(wireStatus).filter(([, { grpc }]) => grpc === status.UNKNOWN);

    assert.deepEqual(
      unknown.map(([code]) => code),
      ["outcome_unknown"],
    );
  });
});
