// All commands that the log can carry, and their replies. A command is self-contained: applying it
// needs no clock, randomness or encryption key.
import type { EpochMs } from "../../base/ids.ts";
import type { Outcome } from "../../contract/errors/errors.ts";
import type { ChangeRotation, ChangeRotationReply } from "../secrets/commands/change-rotation.ts";
import type { CreateSecret, CreateSecretReply } from "../secrets/commands/create-secret.ts";
import type {
  DeleteResourcePolicy,
  DeleteResourcePolicyReply,
  PutResourcePolicy,
  PutResourcePolicyReply,
} from "../secrets/commands/resource-policy.ts";
import type {
  DeleteSecret,
  DeleteSecretReply,
  RestoreSecret,
  RestoreSecretReply,
  PurgeSecrets,
  PurgeSecretsReply,
} from "../secrets/commands/delete-secret.ts";
import type { NoteAccesses, NoteAccessesReply } from "../secrets/commands/note-accesses.ts";
import type { PutSecretValue, PutSecretValueReply } from "../secrets/commands/put-secret-value.ts";
import type { RewrapDataKeys, RewrapDataKeysReply } from "../secrets/commands/rewrap-data-keys.ts";
import type {
  TagResource,
  TagResourceReply,
  UntagResource,
  UntagResourceReply,
} from "../secrets/commands/tag-resource.ts";
import type { UpdateSecret, UpdateSecretReply } from "../secrets/commands/update-secret.ts";
import type {
  UpdateVersionStage,
  UpdateVersionStageReply,
} from "../secrets/commands/update-version-stage.ts";
import type { WithActionEvents } from "./action-events.ts";
import type { ChangeRecords, ChangeRecordsReply } from "./change-records.ts";
import type { ChangeSecrets } from "./change-secrets.ts";
import type {
  InitializeKeys,
  InitializeKeysReply,
  ReplaceSeal,
  ReplaceSealReply,
} from "./keyring-commands.ts";
import type { PlaceSecrets, PlaceSecretsReply } from "./place-secrets.ts";
import type {
  AnnounceMember,
  AnnounceMemberReply,
  ChangeMembership,
  ChangeMembershipReply,
  CreateJoinToken,
  CreateJoinTokenReply,
} from "./membership.ts";

/**
 * Maps each kind to its command and reply; the unions below derive from it. An unknown kind halts
 * older nodes, so a handler must check `supports` (feature-level.ts) before proposing a new
 * one.
 */
export interface CommandReplies {
  initialize_keys: [InitializeKeys, InitializeKeysReply];
  replace_seal: [ReplaceSeal, ReplaceSealReply];
  create_secret: [CreateSecret, CreateSecretReply];
  put_secret_value: [PutSecretValue, PutSecretValueReply];
  update_secret: [UpdateSecret, UpdateSecretReply];
  update_version_stage: [UpdateVersionStage, UpdateVersionStageReply];
  delete_secret: [DeleteSecret, DeleteSecretReply];
  restore_secret: [RestoreSecret, RestoreSecretReply];
  tag_resource: [TagResource, TagResourceReply];
  untag_resource: [UntagResource, UntagResourceReply];
  put_resource_policy: [PutResourcePolicy, PutResourcePolicyReply];
  delete_resource_policy: [DeleteResourcePolicy, DeleteResourcePolicyReply];
  change_rotation: [ChangeRotation, ChangeRotationReply];
  note_accesses: [NoteAccesses, NoteAccessesReply];
  purge_secrets: [PurgeSecrets, PurgeSecretsReply];
  rewrap_data_keys: [RewrapDataKeys, RewrapDataKeysReply];
  create_join_token: [CreateJoinToken, CreateJoinTokenReply];
  change_membership: [ChangeMembership, ChangeMembershipReply];
  announce_member: [AnnounceMember, AnnounceMemberReply];
  change_records: [ChangeRecords, ChangeRecordsReply];
  place_secrets: [PlaceSecrets, PlaceSecretsReply];
  change_secrets: [ChangeSecrets, Record<string, never>];
}

export type CommandKind = keyof CommandReplies;
export type Command = CommandReplies[CommandKind][0] & WithActionEvents;
export type Reply = CommandReplies[CommandKind][1];
export type ReplyTo<C extends Command> = CommandReplies[C["kind"]][1];

/** A command as it is proposed. */
export interface Envelope {
  /** The proposing leader's wall clock. Applied time never goes back: see apply.ts. */
  readonly at: EpochMs;
  readonly command: Command;
  /** If present, apply records the changes to secrets under this name: see history.ts. */
  readonly author?: string | undefined;
  /** The region's clock, if `at` is ahead of it. Used for the timestamps of history entries. */
  readonly clockAt?: EpochMs | undefined;
}

/** A command's reply or error, without the rows that it wrote. */
export type CommandOutcome<R = Reply> = Outcome<undefined, R>;
