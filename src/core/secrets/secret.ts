// The record of one secret: its metadata, versions and staging labels. Each value is a separate
// encrypted row, so describing a secret needs no decryption.
import type { SecretArn } from "../../base/arn.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { SecretRotation } from "./rotation.ts";
import type { DocumentMark, Placement } from "./placement.ts";

/** The client request token that created the version: 32 to 64 characters, usually a UUID. */
export type VersionId = string;

export type StagingLabel = string;

export const currentLabel: StagingLabel = "AWSCURRENT";
export const previousLabel: StagingLabel = "AWSPREVIOUS";
export const pendingLabel: StagingLabel = "AWSPENDING";

export interface SecretRecord {
  /** Unique in the region, even while the secret is scheduled for deletion. Never changes. */
  readonly name: string;
  readonly arn: SecretArn;

  /** The region's creation sequence number. Invariant: unique, never reused. */
  readonly order: number;

  readonly createdAt: EpochMs;
  /** Updated by every change, but not by a read. */
  readonly changedAt: EpochMs;

  /** Absent when it was never given, or given as the empty string. */
  readonly description: string | undefined;

  /** The partner format of a managed external secret, as the caller named it. */
  readonly type: string | undefined;

  /** As the caller gave it; absent for the region's default key. */
  readonly kmsKeyId: string | undefined;

  /** In order of first appearance. Absent if never tagged; empty once the last tag was removed. */
  readonly tags: readonly Tag[] | undefined;

  readonly deletion: PlannedDeletion | undefined;

  /** Every version that has not been pruned, oldest first, with its labels or without any. */
  readonly versions: Versions;

  /**
   * Maps each label to its one version. Invariant: every such version exists, and if the secret has
   * any version, one is AWSCURRENT.
   */
  readonly labels: ReadonlyMap<StagingLabel, VersionId>;

  /**
   * The client request token of a CreateSecret without a value, used to recognize a retry. Absent
   * if there was a value (the token is then its version ID), and in records that predate this
   * field.
   */
  readonly creationToken?: VersionId;

  /**
   * The last day a value of it was read, in whole days since the Unix epoch (AWS:
   * LastAccessedDate). Absent until then.
   */
  readonly accessedDay?: number;

  /** Whether it has a resource policy, whose text is a row of its own. */
  readonly hasResourcePolicy?: true;

  /**
   * Unique IDs of the principals that the policy named when it was put. Absent without a policy,
   * and for a policy that predates this field: its names then match their current owners.
   */
  readonly policyPrincipals?: readonly string[];

  /** Absent until rotation was configured. */
  readonly rotation?: SecretRotation;
  /** Its replicas and its primary region. Absent if it was never in another region. */
  readonly placement?: Placement;
  /** From feature level 16. */
  readonly definition?: AcceptedDefinition;
}

/** The last version that was accepted as the definition of an environment. */
export interface AcceptedDefinition {
  readonly versionId: VersionId;
  /** The folders that it includes and the secrets that it uses, for the index. */
  readonly sources: readonly string[];
  /** From feature level 18. Protection belongs to the secret, so a new version does not end it. */
  readonly isProtected?: boolean;
  /** From feature level 20. Until this time, each change needs another person's approval. */
  readonly reviewUntil?: number;
}

/**
 * Any map qualifies. Storage implements one over a row's bytes, with optional fast paths for the
 * functions of versions.ts. Its repeated lookups return equal, but not always identical, objects.
 */
export interface Versions extends ReadonlyMap<VersionId, VersionRecord> {
  with?(id: VersionId, version: VersionRecord): Versions;
  keyRefs?(): readonly string[];
  /** The IDs appended since `former`; undefined unless appending is the only difference. */
  appendedTo?(former: Versions): readonly VersionId[] | undefined;
}

export interface VersionRecord {
  readonly createdAt: EpochMs;
  /** The key version that wraps the data key, such as `<key id>#1`. */
  readonly keyRef: string;
  /** Keyed digest of the value, which identifies a retry without decrypting anything. */
  readonly fingerprint: Uint8Array;
  /** Like `SecretRecord.accessedDay`, for this version alone. */
  readonly accessedDay?: number;
  /** The document that added the version. Absent if it was written before replication began. */
  readonly written?: DocumentMark;
}

export interface Tag {
  readonly key: string;
  readonly value: string;
}

export interface PlannedDeletion {
  readonly requestedAt: EpochMs;
  /** The end of the recovery window: from here on the secret may be purged. */
  readonly scheduledFor: EpochMs;
}

/** The stored row of one version's value. Only crypto/ can decrypt it. */
export interface SealedValue {
  readonly kind: ValueKind;
  readonly sealedValue: Uint8Array;
  readonly sealedDataKey: Uint8Array;
}

export type ValueKind = "string" | "binary";

/** A value in a command. The proposing node encrypts it, so a command never holds plaintext. */
export interface NewVersion {
  readonly versionId: VersionId;
  readonly keyRef: string;
  readonly fingerprint: Uint8Array;
  readonly value: SealedValue;
  /** Writing this version does not count as a rotation: see contract/same-password.ts. */
  readonly keepsSchedule?: true;
}

/** The secret that a command targets. A secret recreated under the same name has another ARN. */
export interface SecretTarget {
  readonly name: string;
  readonly arn: SecretArn;
}

/** What a command does to one secret and its values, as rows to write. */
export interface SecretChange {
  /** The new record; `undefined` removes the secret. */
  readonly secret: SecretRecord | undefined;
  readonly putValues: readonly { readonly versionId: VersionId; readonly value: SealedValue }[];
  readonly dropValues: readonly VersionId[];
  /** The new resource policy. `null` removes it; absent leaves it unchanged. */
  readonly policy?: string | null;
  /** The new encoded rotation history; absent leaves it unchanged. */
  readonly rotationHistory?: Uint8Array;
}

/** The limits that apply checks again. Part of the command, so that every node uses the same. */
export interface SecretLimits {
  readonly versions: number;
  readonly labels: number;
  readonly tags: number;
}
