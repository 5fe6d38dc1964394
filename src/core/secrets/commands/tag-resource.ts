// TagResource and UntagResource. Adding an existing key replaces its value, and removing an absent
// key is not an error.
import type { EpochMs } from "../../../base/ids.ts";
import { accept, refuse, type Outcome } from "../../../contract/errors/errors.ts";
import { changeTo, identityOf, isTarget } from "../change.ts";
import type { SecretChange, SecretLimits, SecretRecord, SecretTarget, Tag } from "../secret.ts";
import { hasTags, mergeTags } from "../tags.ts";

export interface TagResource extends SecretTarget {
  readonly kind: "tag_resource";
  readonly tags: readonly Tag[];
  readonly limits: SecretLimits;
}

export type TagResourceReply = SecretTarget;

/** Rejects with `secret_not_found`, `secret_deleted`, `reserved_tag_key` and `too_many_tags`. */
export function tagResource(
  secret: SecretRecord | undefined,
  command: TagResource,
  at: EpochMs,
): Outcome<SecretChange, TagResourceReply> {
  if (!isTarget(secret, command)) return refuse("secret_not_found", {});
  if (secret.deletion !== undefined) return refuse("secret_deleted", {});

  const before = secret.tags ?? [];
  if (hasTags(before, command.tags)) return accept(changeTo(secret), identityOf(secret));
  const merged = mergeTags(before, command.tags, command.limits.tags);
  if (!merged.ok) return merged;
  return accept(changeTo({ ...secret, changedAt: at, tags: merged.state }), identityOf(secret));
}

export interface UntagResource extends SecretTarget {
  readonly kind: "untag_resource";
  readonly tagKeys: readonly string[];
}

export type UntagResourceReply = SecretTarget;

/** Rejects with `secret_not_found` and `secret_deleted`. */
export function untagResource(
  secret: SecretRecord | undefined,
  command: UntagResource,
  at: EpochMs,
): Outcome<SecretChange, UntagResourceReply> {
  if (!isTarget(secret, command)) return refuse("secret_not_found", {});
  if (secret.deletion !== undefined) return refuse("secret_deleted", {});

  const before = secret.tags ?? [];
  const unwanted = new Set(command.tagKeys);
  const tags = before.filter(({ key }) => !unwanted.has(key));
  if (tags.length === before.length) return accept(changeTo(secret), identityOf(secret));
  return accept(changeTo({ ...secret, changedAt: at, tags }), identityOf(secret));
}
