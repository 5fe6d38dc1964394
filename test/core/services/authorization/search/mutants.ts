// Faults that the searches in this folder must find, each in a copy of the source.
import type { PlantedBug } from "../../../../simulation/planted-bugs.ts";

interface Mutant extends PlantedBug {
  /** What the search must report. */
  readonly finding: RegExp;
}

export const teamMutants: readonly Mutant[] = [
  {
    name: "a Deny on an inner folder is avoided through the outer one",
    file: "src/features/grants/delegation.ts",
    find: "isDeniedInside(scope, permission, { ...gift, prefix })",
    replace: "false",
    finding: /is kept from: (?!read)/,
  },
  {
    name: "an approver's boundary is ignored",
    file: "src/features/grants/giver-limits.ts",
    find: "|| limits.ofBoundary()",
    replace: "",
    finding: /ApproveAccessRequest.* is kept from: read/,
  },
  {
    name: "offboarding by address misses a token",
    file: "src/core/services/authorization/outside-identity.ts",
    find: "subject: subjectOf(identity, best),\n    ...claimedNames(known, identity),",
    replace: "subject: subjectOf(identity, best),",
    also: {
      file: "src/features/incidents/offboard.ts",
      find: "const isKnown = person.persons.length + holders.length > 0;",
      replace: "const isKnown = true;",
    },
    finding: /is offboarded, and reads/,
  },
];

export const ownerMutants: readonly Mutant[] = [
  {
    name: "a token's policies widen it",
    file: "src/core/access/decide.ts",
    find: "policies.confinedTo ?? policies.identity",
    replace: "policies.identity",
    finding: /"no" to .*service-token/,
  },
  {
    name: "a resource policy or a trust policy widens a token",
    file: "src/core/access/decide.ts",
    find: "own === undefined && policies.confinedTo !== undefined",
    replace: "false",
    finding: /"no" to .*service-token/,
  },
  {
    name: "a token may do what is meant for people",
    file: "src/core/services/authorization/effective-policies.ts",
    find: "...found.identity, serviceTokenLimits]",
    replace: "...found.identity]",
    finding: /"no" to .* (?:RequestAccess|CreateProposal)/,
  },
  {
    name: "a token ignores a Deny",
    file: "src/core/services/authorization/effective-policies.ts",
    find: "...found.identity, serviceTokenLimits]",
    replace: "serviceTokenLimits]",
    finding: /"no: Deny" to .*service-token/,
  },
  {
    name: "a temporary owner counts as a permanent one",
    file: "src/core/services/access/held-grants.ts",
    find: 'level === "own" && expiresAt === undefined',
    replace: 'level === "own"',
    finding: /"no: .*temporary owner/,
  },
  {
    name: "a manager may give own",
    file: "src/features/grants/requirements.ts",
    find: 'needsOwner: level === "own",',
    replace: "",
    finding: /"no: own: /,
  },
  {
    name: "a manager may replace an owner's grant",
    file: "src/features/grants/requirements.ts",
    find: "guardOwnership(scope, holder, prefix, isReplaced);",
    replace: "",
    finding: /ends an ownership" to \S+ PutGrant/,
  },
  {
    name: "a manager may revoke an owner's grant",
    file: "src/features/grants/requirements.ts",
    find: "guardOwnership(scope, holder, prefix, () => true);",
    replace: "",
    finding: /ends an ownership" to \S+ DeleteGrant/,
  },
  {
    name: "a renewal ignores the token's level",
    file: "src/features/grants/service-tokens/requirements.ts",
    find: "toIssue(scope, prefix, level);",
    replace: "toIssue(scope, prefix, undefined);",
    finding: /"no: Deny within .* RenewServiceToken/,
  },
  {
    // The permission on each prefix is a second guard, which a policy can satisfy without `own`.
    name: "a policy on a webhook's prefixes replaces owning them",
    file: "src/features/webhooks/requirements.ts",
    find: "secretPrefixes.every(isOwned)",
    replace: "true",
    finding: /"no.*" to user\/by-policy \w+Webhook/,
  },
  {
    name: "a webhook without prefixes is everyone's",
    file: "src/features/webhooks/requirements.ts",
    find: "&& secretPrefixes.length > 0",
    replace: "",
    finding: /"no: every secret"/,
  },
];

export const proposalMutants: readonly Mutant[] = [
  {
    name: "a review shows values to someone who may only list them",
    file: "src/features/proposals/review.ts",
    find: "!isWithheld &&",
    replace: "",
    finding: /is revealed/,
  },
  {
    name: "a proposal is checked against values that its proposer may not read",
    file: "src/features/proposals/create-proposal.ts",
    find: 'planned, "skip"',
    replace: 'planned, "peek"',
    finding: /a guess is confirmed/,
  },
  {
    name: "an approval does not plan as the proposer",
    file: "src/features/proposals/planning.ts",
    find: "planAsProposer(proposer,",
    replace: "planAsProposer(call,",
    finding: /approve succeeds despite: proposer's/,
  },
  {
    name: "a proposer counts as another person in another role",
    file: "src/features/proposals/requirements.ts",
    find: "if (isByCaller(scope, proposal.proposed))",
    replace: "if (scope.caller.principal.arn === proposal.proposed?.principal)",
    finding: /approve succeeds despite: (same person|own proposal)/,
  },
  {
    name: "a proposal is not pinned to the version that it replaces",
    file: "src/features/proposals/records.ts",
    find: "JSON.stringify(facts)",
    replace: "arn",
    finding: /is revealed|approve succeeds despite: outdated/,
  },
];
