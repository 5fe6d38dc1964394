// The feature levels that this release must know of. core/machine/feature-level.ts applies them.

/** The level of the previous release, 0.9.0. Nothing of a lower level runs beside this release. */
export const oldestFeatureLevel = 19;

/** What to do about a node, a region or a server that is too old to run beside this release. */
export const upgradeAdvice =
  "Upgrade every node to 0.9.0 first, without maxFeatureLevel, or stop every node and start the newer release.";

/**
 * The first level that supports each feature. Handlers need a row only for a level above
 * `oldestFeatureLevel`. The rows up to that level are for apply, which must treat an old log entry
 * as the release that proposed it did.
 */
export const since = {
  /** The policies of purged secrets. */
  accountability: 14,
  /** History that replicates, and webhook events for a secret's moves between regions. */
  sharedHistory: 14,
  /** History entries that are derived from versions. */
  derivedHistory: 14,
  /** The regions that held a purged secret, and deletions that a region repeats. */
  followUps: 15,
  /** The record of a retirement, which closes its deleted secrets to a later owner. */
  retiredFolders: 20,
  /** A leased login for each credential, which ends with it. */
  loginCredentials: 20,
  /** Shares that end with their source, and the record of what ended with an environment. */
  endedAccess: 20,
  /** Webhooks that replicate with the identities. */
  sharedWebhooks: 20,
  /** A sync's ledger in the comments at Vercel, and the exposures that an owner has accepted. */
  syncRecords: 20,
  /** History entries which say that a whole value stopped being a setting. */
  markHistory: 20,
  /** Trusts that cover the subfolders of their folder. */
  widerTrusts: 20,
  /** Environments that require a review, and the reason in the event of an override. */
  requiredReview: 20,
} as const;
