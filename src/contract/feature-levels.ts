// Which feature level introduced each stored format. core/machine/feature-level.ts applies them.

/** The level of the previous release, 0.9.0. Nothing of a lower level runs beside this release. */
export const oldestFeatureLevel = 19;

/** What to do about a node, a region or a server that is too old to run beside this release. */
export const upgradeAdvice =
  "Upgrade every node to 0.9.0 first, without maxFeatureLevel, or stop every node and start this release.";

/** The first level that supports each feature. */
export const since = {
  /** Storing which principal let a replica overwrite another secret. */
  overwriter: 13,
  /** Replicas created by rules, and standing in for other regions. */
  replicationRules: 13,
  /** Recording that a failback returned a secret. */
  return: 13,
  /** Findings in a forwarded response to PutPolicy. */
  lint: 13,
  /** Atomic batches and the history of secrets. */
  batch: 13,
  /** Webhooks, and journal records written by `change_records`. */
  webhook: 13,
  usage: 13,
  /** OIDC discovery; sessions with managed policies, transitive tags, a source or web identity. */
  federation: 13,
  /** Secrets that a service manages. */
  ownership: 13,
  /** Stopping on data of a higher level. */
  selfChecking: 13,
  /** Persons, creators of join tokens, deactivations of tokens, and purged secrets' policies. */
  accountability: 14,
  /** Replicating history, and webhook events together with a secret. */
  sharedHistory: 14,
  /** Sharing role sessions and the states of keys with other regions. */
  sharedSessions: 14,
  /** Replacing the CA bundle of a linked region. */
  caRotation: 14,
  leases: 14,
  /** History entries that are derived from versions. */
  derivedHistory: 14,
  /** Takeovers, copies of other regions' rules, and torn (partly replicated) atomic batches. */
  recovery: 14,
  /** Records of people, and whether a provider's addresses are trusted. */
  people: 15,
  /** Grants on one secret, and on a folder without some of the folders inside it. */
  narrowGrants: 15,
  /** The access under which a login was issued, and revocations that are done. */
  leaseAccess: 15,
  /** Keeping the schedule of a key through a rotation on demand. */
  keySchedule: 15,
  /** What a disaster has left to do, where a secret began, and narrowed access as revocations. */
  followUps: 15,
  /** Reads that name a version by its creation time as well as its ID. */
  exactReads: 15,
  /** Rules that make a region a standby, and the tokens that set one up. */
  standby: 16,
  /** Definitions of environments, and the check of a batch against them. */
  environments: 16,
  /** The site of each member. */
  sites: 17,
  /** Definitions whose own or included folder starts with a slash. */
  leadingSlash: 17,
  /** Which regions were rebuilt, and have therefore lost their audit logs. */
  regionPast: 17,
  /** Grants to the readers of a folder. */
  shares: 17,
  /** The environment for which a proposal was made. */
  proposalEnvironment: 17,
  /** The effect of a batch, whose reads the forwarding node must audit. */
  effects: 17,
  /** One audit record for a repeated read of an environment, which every reader must expand. */
  compactAudit: 17,
  /** The rotation history says which function finished a run. */
  finishedRuns: 17,
  /** The flag in a definition's record that protects its environment. */
  protectedEnvironments: 18,
  /** One audit record for many secrets of a dry run, which every reader must expand. */
  compactDryRuns: 18,
  /** A rotation's accepted objections, and the flag of a run that was taken back. */
  objections: 18,
  /** The grant level `own`, service tokens, and the webhooks of an application. */
  owners: 18,
  /** The material with which keys encrypt the data of applications, and grants on keys. */
  applicationKeys: 18,
  /** Searches of the audit log for a key by any of its names. */
  keySearch: 19,
  /** Session tokens that hold a user instead of a role session. */
  userCredentials: 19,
  /** The flag of a new version that keeps the due date of its secret's rotation. */
  keptSchedules: 19,
  /** The names of regions that were lost permanently, and what a secret keeps of such a holder. */
  retiredRegions: 19,
  /** The events that a command stores for webhooks, such as that of an override. */
  actionEvents: 19,
  /** Identity providers that are open to owners, and service tokens that trust a workload. */
  trusts: 19,
  /** Syncs, their allowed destinations, and the record of the last recovery hold. */
  syncs: 19,
} as const;
