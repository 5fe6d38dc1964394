// Defaults and patterns that several modules apply. The limits of fields are in proto/holdfast/v1.

/** AWS: EnableKeyRotation, RotationPeriodInDays. */
export const rotationPeriodDays = { standard: 365 } as const;

/** AWS: ScheduleKeyDeletion, PendingWindowInDays. */
export const pendingWindowDays = { standard: 30 } as const;

/** As in IAM, except that names are case-sensitive. */
export const entityNamePattern = "[\\w+=,.@-]{1,128}";

/** Replication is asynchronous: a pending change that is younger than this is not a problem. */
export const defaultMaxLagSeconds = 5;

/** The limits of a file of accepted findings, as listed in docs/reference/limits.md. */
export const acceptanceLimits = {
  lines: 10_000,
  lineLength: 1_500,
  bytes: 16 * 1024 * 1024,
} as const;

/** The limits of the calls with which applications encrypt their own data. */
export const encryptionLimits = {
  plaintextBytes: 4_096,
  ciphertextBytes: 6_144,
  /** Counts the names and the values of an encryption context, in UTF-8. */
  contextBytes: 8_192,
  /** From this number of versions on, only the schedule adds another. */
  versions: 1_000,
} as const;
