// Limits that both the request validation and the domain rules apply.

/** AWS: EnableKeyRotation, RotationPeriodInDays. */
export const rotationPeriodDays = { least: 90, most: 2_560, standard: 365 } as const;

/** AWS: ScheduleKeyDeletion, PendingWindowInDays. */
export const pendingWindowDays = { least: 7, most: 30, standard: 30 } as const;

/** Accesses in one NoteAccesses request; apply accepts any number. */
export const noteAccessesMax = 500;

/** AWS quota: the length of a secret value. */
export const valueLimitBytes = 65_536;

/** As in IAM, except that names are case-sensitive. */
export const entityNamePattern = "[\\w+=,.@-]{1,128}";
