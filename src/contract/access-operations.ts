// The operations on who may do what. AWS has them in a service of its own, with other members:
// these are ours, and only gRPC has them.
import { entityNamePattern } from "./limits.ts";
import { operation } from "./operation.ts";
import {
  boolean,
  integer,
  listOf,
  optional,
  required,
  structure,
  text,
  timestamp,
} from "./shape.ts";

const arn = text();
/** A name without its kind gets an error that says so (`parseEntity`), not one about its length. */
const principal = text({ min: 1, max: 2048 });
const group = text({ min: 1, max: 2048 });
const holder = text({ min: 1, max: 2048 });
const policyName = text({ min: 1, max: 128, pattern: entityNamePattern });
/** The parser counts what counts, and says what is too much. */
const policyDocument = text({ min: 1, max: 131_072 });
const credentialId = text({ min: 16, max: 128, pattern: "\\w+" });
const tagKey = text({ min: 1, max: 128 });
const tags = listOf(structure({ key: required(tagKey), value: optional(text({ max: 256 })) }), {
  max: 50,
});
const page = {
  maxResults: optional(integer({ min: 1, max: 100 })),
  nextToken: optional(text({ min: 1, max: 4096 })),
};
const trustPolicy = text({ max: 8_192 });
const findings = optional(
  listOf(structure({ check: optional(text()), message: optional(text()) })),
);
const names = listOf(text());
const nextToken = optional(text());

const principalDescription = structure({
  principal: optional(principal),
  arn: optional(arn),
  uniqueId: optional(text()),
  createdDate: optional(timestamp),
  disabled: optional(boolean),
  permissionsBoundary: optional(policyName),
  groups: optional(names),
  ownPolicies: optional(names),
  attachedPolicies: optional(names),
  tags: optional(tags),
  trustPolicy: optional(trustPolicy),
});

const groupDescription = structure({
  group: optional(group),
  arn: optional(arn),
  createdDate: optional(timestamp),
  memberCount: optional(integer()),
  ownPolicies: optional(names),
  attachedPolicies: optional(names),
});

const policyDescription = structure({
  policyName: optional(policyName),
  arn: optional(arn),
  holder: optional(holder),
  createdDate: optional(timestamp),
  changedDate: optional(timestamp),
  useCount: optional(integer()),
});

const principalOperations = {
  WhoAmI: operation(
    "read",
    {},
    {
      arn: optional(arn),
      account: optional(text()),
      userId: optional(text()),
      credential: optional(text()),
    },
  ),
  CreatePrincipal: operation(
    "write",
    {
      principal: required(principal),
      tags: optional(tags),
      permissionsBoundary: optional(policyName),
      trustPolicy: optional(trustPolicy),
    },
    { principal: optional(principalDescription) },
  ),
  DescribePrincipal: operation(
    "read",
    { principal: required(principal) },
    { principal: optional(principalDescription) },
  ),
  ListPrincipals: operation("read", page, {
    principals: optional(listOf(principalDescription)),
    nextToken,
  }),
  UpdatePrincipal: operation(
    "write",
    {
      principal: required(principal),
      disabled: optional(boolean),
      permissionsBoundary: optional(text({ max: 128 })),
      tags: optional(tags),
      removeTags: optional(listOf(tagKey, { max: 50 })),
      trustPolicy: optional(trustPolicy),
    },
    { principal: optional(principalDescription) },
  ),
  DeletePrincipal: operation("write", { principal: required(principal) }, {}),
} as const;

const groupOperations = {
  CreateGroup: operation(
    "write",
    { group: required(group) },
    { group: optional(groupDescription) },
  ),
  ListGroups: operation("read", page, { groups: optional(listOf(groupDescription)), nextToken }),
  DeleteGroup: operation("write", { group: required(group) }, {}),
  AddToGroup: operation("write", { principal: required(principal), group: required(group) }, {}),
  RemoveFromGroup: operation(
    "write",
    { principal: required(principal), group: required(group) },
    {},
  ),
} as const;

const policyOperations = {
  PutPolicy: operation(
    "write",
    {
      policyName: required(policyName),
      policyDocument: required(policyDocument),
      holder: optional(holder),
    },
    { findings },
  ),
  LintPolicy: operation(
    "read",
    {
      policyDocument: required(policyDocument),
      policyKind: optional(text({ pattern: "identity|resource|session|trust" })),
    },
    { findings },
  ),
  DescribePolicy: operation(
    "read",
    { policyName: required(policyName), holder: optional(holder) },
    { policy: optional(policyDescription), policyDocument: optional(policyDocument) },
  ),
  ListPolicies: operation("read", page, {
    policies: optional(listOf(policyDescription)),
    nextToken,
  }),
  DeletePolicy: operation(
    "write",
    { policyName: required(policyName), holder: optional(holder) },
    {},
  ),
  AttachPolicy: operation(
    "write",
    { policyName: required(policyName), holder: required(holder) },
    {},
  ),
  DetachPolicy: operation(
    "write",
    { policyName: required(policyName), holder: required(holder) },
    {},
  ),
} as const;

const tenYears = 315_360_000;

const credentialOperations = {
  CreateAccessKey: operation(
    "write",
    { principal: required(principal) },
    {
      accessKeyId: optional(credentialId),
      secretAccessKey: optional(text({ sensitive: true })),
    },
  ),
  UpdateAccessKey: operation(
    "write",
    {
      principal: required(principal),
      accessKeyId: required(credentialId),
      active: required(boolean),
    },
    {},
  ),
  DeleteAccessKey: operation(
    "write",
    { principal: required(principal), accessKeyId: required(credentialId) },
    {},
  ),
  CreateToken: operation(
    "write",
    {
      principal: required(principal),
      lifetimeSeconds: optional(integer({ min: 60, max: tenYears })),
      description: optional(text({ max: 256 })),
    },
    {
      tokenId: optional(credentialId),
      token: optional(text({ sensitive: true })),
      expiresDate: optional(timestamp),
    },
  ),
  UpdateToken: operation(
    "write",
    { principal: required(principal), tokenId: required(credentialId), active: required(boolean) },
    {},
  ),
  DeleteToken: operation(
    "write",
    { principal: required(principal), tokenId: required(credentialId) },
    {},
  ),
  ListCredentials: operation(
    "read",
    { principal: required(principal) },
    {
      credentials: optional(
        listOf(
          structure({
            kind: optional(text()),
            id: optional(credentialId),
            active: optional(boolean),
            createdDate: optional(timestamp),
            expiresDate: optional(timestamp),
            description: optional(text()),
            lastUsedDate: optional(timestamp),
          }),
        ),
      ),
    },
  ),
} as const;

/** As AWS STS has them. */
const sessionOperations = {
  AssumeRole: operation(
    "read",
    {
      role: required(principal),
      sessionName: required(text({ min: 2, max: 64, pattern: "[\\w+=,.@-]*" })),
      durationSeconds: optional(integer({ min: 900, max: 43_200 })),
      policy: optional(text({ min: 1, max: 2_048 })),
      externalId: optional(text({ min: 2, max: 1_224, pattern: "[\\w+=,.@:/-]*" })),
      tags: optional(tags),
    },
    {
      accessKeyId: optional(credentialId),
      secretAccessKey: optional(text({ sensitive: true })),
      sessionToken: optional(text({ sensitive: true })),
      token: optional(text({ sensitive: true })),
      expiresDate: optional(timestamp),
      assumedRoleArn: optional(arn),
      assumedRoleId: optional(text()),
    },
  ),
  EndSessions: operation("write", { principal: required(principal) }, {}),
} as const;

const provider = text({ min: 10, max: 2048 });
const url = text({ min: 8, max: 1_024 });
/** By name, and with a value that may be longer than that of a tag: a SPIFFE id, or a subject. */
const claims = listOf(
  structure({ key: required(tagKey), value: required(text({ min: 1, max: 2_048 })) }),
  { min: 1, max: 10 },
);
const identityProvider = structure({
  provider: optional(provider),
  kind: optional(text()),
  issuer: optional(text()),
  audience: optional(text()),
  keysUrl: optional(url),
  createdDate: optional(timestamp),
  changedDate: optional(timestamp),
  identities: optional(
    listOf(
      structure({
        identityId: optional(credentialId),
        principal: optional(principal),
        claims: optional(claims),
        createdDate: optional(timestamp),
      }),
    ),
  ),
});

const identityOperations = {
  PutIdentityProvider: operation(
    "write",
    {
      provider: required(provider),
      issuer: optional(url),
      audience: optional(text({ min: 1, max: 256 })),
      keys: optional(text({ min: 1, max: 16_384 })),
      keysUrl: optional(url),
      authorities: optional(text({ min: 1, max: 16_384 })),
    },
    { provider: optional(identityProvider) },
  ),
  ListIdentityProviders: operation("read", page, {
    providers: optional(listOf(identityProvider)),
    nextToken,
  }),
  DeleteIdentityProvider: operation("write", { provider: required(provider) }, {}),
  BindIdentity: operation(
    "write",
    { provider: required(provider), principal: required(principal), claims: required(claims) },
    { identityId: optional(credentialId) },
  ),
  UnbindIdentity: operation(
    "write",
    {
      provider: required(provider),
      principal: required(principal),
      identityId: required(credentialId),
    },
    {},
  ),
} as const;

const decisionOperations = {
  ExplainDecision: operation(
    "local",
    { decisionId: required(text({ min: 18, max: 128 })) },
    { decidedDate: optional(timestamp), reasons: optional(names) },
  ),
  TestAccess: operation(
    "read",
    {
      principal: required(principal),
      action: required(text({ min: 3, max: 128, pattern: "[\\w-]+:\\w+" })),
      resource: optional(text({ min: 1, max: 2048 })),
      context: optional(
        listOf(
          structure({
            key: required(text({ min: 1, max: 512 })),
            value: optional(text({ max: 2048 })),
          }),
          { max: 50 },
        ),
      ),
    },
    { allowed: optional(boolean), reasons: optional(names) },
  ),
} as const;

export const accessOperations = {
  ...principalOperations,
  ...groupOperations,
  ...policyOperations,
  ...credentialOperations,
  ...sessionOperations,
  ...identityOperations,
  ...decisionOperations,
} as const;
