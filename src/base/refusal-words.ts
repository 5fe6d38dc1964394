// What sentences about refusals are made of where a fact decides on the wording: see errors.ts.

/** What a principal, a role, a provider or a session has no more of than so many. */
export const accessLimitWords = {
  access_keys: "access keys",
  access_tokens: "tokens",
  attached_policies: "attached policies",
  own_policies: "policies of its own",
  groups: "groups",
  principal_tags: "tags",
  chained_roles: "roles in a chain",
  session_bytes: "bytes in the policy and tags of a session, and what goes with them",
  bound_identities: "identities of one provider",
} as const;

export const joinTokenSentences = {
  unknown: "The join token is not known, or was used already. Ask for a new one.",
  expired: "The join token has expired. Ask for a new one.",
  used: "The join token was used already. Ask for a new one.",
  malformed_request: "The joining node sent a malformed request. Run the same release on both.",
  no_authority: "The region does not issue certificates. Join with a configuration file.",
  of_another_node: "The join token is for another node.",
  of_another_authority:
    "The join token is of a region whose nodes have another authority than those of tls.peer.ca.",
} as const;

export const regionTicketSentences = {
  malformed: "This is no ticket of a region: they begin with hfr_ and are one line.",
  unknown: "The region's ticket is not known, or was used already. Ask for a new one.",
  expired: "The region's ticket has expired. Ask for a new one.",
} as const;

export const regionJoinSentences = {
  same_region: "it has the name of this region",
  other_account: "it belongs to another account",
  malformed: "what it says of itself cannot be used",
  not_authentic: "it is not the region that it says it is",
  not_listening: "no node of this region has an address for other regions (listen.region)",
  too_many: "this region knows as many others as it can",
} as const;

/** What AWS says of a schedule, spelling included (AWS: RotateSecret, RotationRules). */
export const rotationRulesSentences = {
  days_and_expression:
    "You cannot specify both rotation frequency and schedule expression together.",
  expression: "Invalid schedule expression.",
  hours: "Rate in hour should be least 4 and less than 24.",
  days: "Rate in day should be greater than 0 and less than 1000.",
  duration: "Duration must be at least 1 hour, at most 24 hour.",
  duration_beyond_rate: "Duration cannot be greater than Rate in hour.",
  duration_beyond_day: "Starting hour and duration must be within a day.",
} as const;

export const externalRotationSentences = {
  role_arn:
    "Invalid external secret rotation role ARN. Ensure the ARN matches format " +
    "arn:aws:iam::<account>:role/<roleName>.",
  metadata_twice: "A key of ExternalSecretRotationMetadata appears more than once.",
} as const;

/** As AWS calls them ("Troubleshoot access denied error messages"). */
export const policyKinds = {
  identity: "identity-based policy",
  boundary: "permissions boundary",
  session: "session policy",
  resource: "resource-based policy",
} as const;

export const denialReasons = {
  explicit_deny: (kind: string) =>
    ` with an explicit deny in ${/^[aeiou]/.test(kind) ? "an" : "a"} ${kind}`,
  no_allow: (kind: string, action: string) => ` because no ${kind} allows the ${action} action`,
  too_costly: () => " because its policies are too costly to compare",
} as const;

/** By this id the node that decided explains a denial. */
export function decisionNote(decision: string | undefined): string {
  return decision === undefined ? "" : ` (decision ${decision})`;
}

/** By the states that AWS names, but for the last: there, a key that is gone is not found. */
export const keyStateSentences = {
  Enabled: "is not waiting for its deletion",
  Disabled: "is disabled",
  PendingDeletion: "is pending deletion",
  Destroyed: "was destroyed, and cannot come back",
} as const;
