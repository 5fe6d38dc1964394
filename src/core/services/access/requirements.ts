// The permissions for operations on principals, policies, credentials, sessions and providers.
import { grantLevels } from "../../../contract/action-sets.ts";
import { isOwnHolder } from "./own-access.ts";
import { ownGrantOf } from "./held-grants.ts";
import { hasSessionPolicy } from "../../access/principal.ts";
import { folderPrefix } from "../../../base/folder-prefix.ts";
import { oidcProviderArn, withoutScheme } from "../../access/web-identity.ts";
import { iamName } from "../../../base/arn.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import {
  policyAction,
  type AccessOperationName,
  type RequestOf,
} from "../../../contract/operations.ts";
import { owningServiceOf, owningServiceTag } from "../../secrets/owning-service.ts";
import { providerOfHolder, requesterName } from "../authorization/grant-holders.ts";
import type { Resource } from "../authorization/resource.ts";
import {
  nothing,
  onRegion,
  own,
  required,
  type PartialRequest,
  type Permission,
  type Requirement,
  type Requirements,
  type RequirementTable,
  type Scope,
  unlessDenied,
} from "../requirements.ts";
import { requireOwnerOrNone } from "../managed/ownership.ts";
import { secretResource } from "../secrets/requirements.ts";
import { boundaryOfCaller, toChangePolicy, toGrant, toGrantAll } from "./delegation.ts";
import {
  entityResource,
  namedAfter,
  onEntity,
  policyArn,
  policyTarget,
  providerNamed,
  providerResource,
} from "./entity-resource.ts";
import { withInherited } from "./manage-sessions.ts";
import { entityArn, entityId, parseEntity, policyNamed, type EntityName } from "../entity-names.ts";
import { withSessionClaims } from "./web-session.ts";
import { findDefaultIssuer } from "./provider-check.ts";

function entity(
  { deps }: Scope,
  field: Parameters<typeof parseEntity>[1],
  text: string | undefined,
): EntityName | undefined {
  return text === undefined ? undefined : parseEntity(deps.identity.account, field, text);
}

function onPrincipal(
  scope: Scope,
  { principal }: { readonly principal?: string },
): readonly Permission[] {
  return [onEntity(scope, entity(scope, "principal", principal))];
}

/** A person may end their own sessions. A role's sessions belong to all who assume it. */
function toEndSessions(
  scope: Scope,
  request: PartialRequest<"EndSessions">,
): readonly Permission[] {
  const { principal, subject } = request;
  const caller = scope.caller.principal;
  const target = entity(scope, subject === undefined ? "principal" : "provider", principal);
  const named =
    target && (subject === undefined ? entityId(target) : `${target.name}:person/${subject}`);
  // A check that names nobody asks whether the caller may end anyone's sessions.
  const holder = named ?? requesterName(caller) ?? "";
  const isOwn = target?.kind !== "role" && !hasSessionPolicy(caller) && isOwnHolder(scope, holder);
  const permissions =
    subject === undefined
      ? onPrincipal(scope, request)
      : onProvider(scope, { provider: principal });
  return isOwn ? permissions.map(unlessDenied) : permissions;
}

function* toGrantToPrincipal(
  scope: Scope,
  request: { readonly principal?: string },
): Generator<Requirement> {
  yield* onPrincipal(scope, request);
  yield* toGrant(scope, entity(scope, "principal", request.principal));
}

function* toWritePrincipal(
  scope: Scope,
  target: EntityName | undefined,
  boundary: string | undefined,
): Generator<Requirement> {
  yield onEntity(scope, target, boundary);
  yield* toGrant(scope, target);
  // A caller with a permissions boundary cannot remove or replace any principal's boundary.
  const callers = boundaryOfCaller(scope, scope.records);
  if (target === undefined || callers === undefined || iamName(boundary ?? callers) === callers) {
    return;
  }
  throw refuseCall("beyond_boundary", { target: entityId(target), boundary: callers });
}

function onGroup(scope: Scope, { group }: { readonly group?: string }): readonly Permission[] {
  return [onEntity(scope, entity(scope, "group", group))];
}

/** Authorized on both the group and the principal, because a policy may protect either. */
function* toChangeMembership(
  scope: Scope,
  request: PartialRequest<"AddToGroup">,
): Generator<Requirement> {
  const member = entity(scope, "principal", request.principal);
  if (request.group !== undefined || member === undefined) yield* onGroup(scope, request);
  // AWS's action name applies only to the group.
  if (member !== undefined) yield { ...onEntity(scope, member), awsActions: undefined };
  yield* toGrant(scope, member);
}

function* toChangeAttachment(
  scope: Scope,
  { holder, policyName }: PartialRequest<"AttachPolicy">,
): Generator<Requirement> {
  const target = entity(scope, "holder", holder);
  const context = { ...scope.context, policyArn: policyName && policyArn(scope, policyName) };
  yield onEntity({ ...scope, context }, target);
  yield* toGrant(scope, target);
}

const onPolicy: Requirements<"DescribePolicy"> = (scope, request) => [
  onEntity(scope, policyTarget(scope, request)),
];

/** A denial names only the key, so it reveals neither that the key exists nor whose it is. */
const describeAccessKey: Requirements<"DescribeAccessKey"> = (scope, { accessKeyId: id }) => {
  if (id === undefined) return [own(scope)];
  const holder = entity(scope, "principal", scope.deps.access.known.accessKey(id)?.principal);
  const arn = `arn:aws:iam::${scope.deps.identity.account}:access-key/${id}`;
  return [
    own(scope, { arn, ...(holder && entityResource(scope, holder)), named: id, arnIfAbsent: arn }),
  ];
};

/** A missing or disabled role has no trust policy, so no caller can assume it. */
export function roleResource({ deps }: Pick<Scope, "deps">, text: string): Resource {
  const target = parseEntity(deps.identity.account, "role", text);
  const named = entityArn(deps.identity.account, target);
  const record = deps.access.known.principal(entityId(target))?.record;
  const role = record?.disabled === false ? record : undefined;
  return { named, arn: role?.arn ?? named, arnIfAbsent: named, role: role ?? { tags: [] } };
}

/** `request` has the tags and source identity that the session inherits or its token claims. */
function* toAssume(scope: Scope, request: PartialRequest<"AssumeRole">): Generator<Permission> {
  const {
    operation,
    caller: { principal },
  } = scope;
  const resource = request.role === undefined ? undefined : roleResource(scope, request.role);
  const action = policyAction(operation);
  // A session would outlive the bootstrap administrator's one-time credentials.
  const isWrongKind = (principal.kind === "web_identity") !== (operation !== "AssumeRole");
  if (principal.kind === "administrator" || isWrongKind) {
    throw refuseCall("access_denied", {
      principal: principal.arn,
      action,
      resource: resource?.named,
    });
  }
  yield { action, resource, context: request };
  if ((request.tags ?? []).length > 0) {
    yield { action: "sts:TagSession", resource, context: request };
  }
  if (request.sourceIdentity !== undefined) {
    yield { action: "sts:SetSourceIdentity", resource, context: request };
  }
}

function onProvider(
  scope: Scope,
  { provider }: { readonly provider?: string | undefined },
): readonly Permission[] {
  return [own(scope, provider === undefined ? undefined : providerResource(scope, provider))];
}

/** A caller that changes whom a provider trusts can become any principal that is bound to it. */
function* putIdentityProvider(
  scope: Scope,
  request: PartialRequest<"PutIdentityProvider">,
): Generator<Requirement> {
  const { provider, issuer } = request;
  const target =
    entity(scope, "provider", provider) ??
    (issuer === undefined ? undefined : namedAfter(withoutScheme(issuer)));
  const before = target && entityResource(scope, target);
  // Authorize against both the new issuer and the current one.
  const next = issuer ?? (before?.entity ? undefined : findDefaultIssuer(request, undefined));
  const otherArn = next && oidcProviderArn(scope.deps.identity.account, next);
  yield own(scope, before && { ...before, otherArn: otherArn ?? before.otherArn });
  if (before?.entity !== undefined) yield own(scope, before);
  yield* toGrant(scope, target);
}

function* toChangeProvider(
  scope: Scope,
  { provider }: { readonly provider?: string },
): Generator<Requirement> {
  yield* onProvider(scope, { provider });
  yield* toGrant(scope, provider === undefined ? undefined : providerNamed(scope, provider));
}

/** A binding is authorized on its principal. A Deny on the provider applies too. */
function unlessProviderDenied(
  scope: Scope,
  request: { readonly provider?: string },
): readonly Permission[] {
  if (request.provider === undefined) return [];
  return [{ ...own(scope, providerResource(scope, request.provider)), allowedByDefault: true }];
}

/** Requires the operation's action, and a caller that may grant access to the whole region. */
export function* unlimited(scope: Scope): Generator<Requirement> {
  yield own(scope);
  yield* toGrantAll(scope);
}

function* releaseSecret(
  scope: Scope,
  request: PartialRequest<"ReleaseSecret">,
): Generator<Requirement> {
  const resource = secretResource(scope, request);
  yield own(scope, resource);
  const secret = resource?.secret;
  if (secret === undefined || owningServiceOf(secret) === undefined) return;
  // Releasing removes this tag, which policies may deny. The bootstrap administrator is exempt, so
  // that it can repair a lockout.
  if (scope.caller.principal.kind !== "administrator") {
    yield own({ operation: "UntagResource", context: { tagKeys: [owningServiceTag] } }, resource);
  }
  requireOwnerOrNone(scope, secret);
}

/** Served by the feature sign-in. */
export type ConsoleOperation = "CreateConsoleLink" | "RedeemConsoleLink" | "EndConsoleSession";

export const accessRequirements: RequirementTable<Exclude<AccessOperationName, ConsoleOperation>> =
  {
    WhoAmI: nothing,
    CreatePrincipal: (scope, { principal, path = "/", permissionsBoundary }) => {
      const target = entity(scope, "principal", principal);
      return toWritePrincipal(
        scope,
        target && { ...target, path },
        permissionsBoundary ?? boundaryOfCaller(scope, scope.records),
      );
    },
    DescribePrincipal: onPrincipal,
    ListPrincipals: onRegion,
    UpdatePrincipal: (scope, { principal, permissionsBoundary }) =>
      toWritePrincipal(scope, entity(scope, "principal", principal), permissionsBoundary),
    DeletePrincipal: onPrincipal,
    CreateGroup: (scope, { group, path = "/" }) => {
      const target = entity(scope, "group", group);
      return [onEntity(scope, target && { ...target, path })];
    },
    DescribeGroup: onGroup,
    *ListGroups(scope, { member }) {
      yield own(scope);
      if (member !== undefined) {
        yield* required({ DescribePrincipal: onPrincipal }, scope, "DescribePrincipal", {
          principal: member,
        });
      }
    },
    DeleteGroup: onGroup,
    AddToGroup: toChangeMembership,
    RemoveFromGroup: toChangeMembership,
    PutPolicy: toChangePolicy,
    *CreatePolicy(scope, { policyName, path = "/" }) {
      const target = policyName === undefined ? undefined : { ...policyNamed(policyName), path };
      yield onEntity(scope, target);
      yield* toGrant(scope, target);
    },
    CreatePolicyVersion: toChangePolicy,
    SetDefaultPolicyVersion: toChangePolicy,
    DeletePolicyVersion: toChangePolicy,
    TagPolicy: toChangePolicy,
    LintPolicy: nothing,
    DescribePolicy: onPolicy,
    ListPolicies: onRegion,
    ListPolicyHolders: onPolicy,
    DeletePolicy: toChangePolicy,
    AttachPolicy: toChangeAttachment,
    DetachPolicy: toChangeAttachment,
    CreateAccessKey: toGrantToPrincipal,
    DescribeAccessKey: describeAccessKey,
    UpdateAccessKey: toGrantToPrincipal,
    DeleteAccessKey: onPrincipal,
    CreateToken: toGrantToPrincipal,
    UpdateToken: toGrantToPrincipal,
    DeleteToken: onPrincipal,
    ListCredentials: onPrincipal,
    AssumeRole: (scope, request) =>
      toAssume(scope, withInherited(request, scope.caller.principal.session)),
    AssumeRoleWithWebIdentity: (scope, request) => {
      const claims = scope.caller.principal.token?.claims;
      // A simulated request has no token.
      return toAssume(
        scope,
        claims
          ? withSessionClaims(request as RequestOf<"AssumeRoleWithWebIdentity">, claims)
          : request,
      );
    },
    EndSessions: toEndSessions,
    GetSignOnCredentials: (scope) => [unlessDenied(own(scope))],
    PutIdentityProvider: putIdentityProvider,
    DescribeIdentityProvider: onProvider,
    UpdateIdentityProvider: toChangeProvider,
    SetSingleSignOn: toChangeProvider,
    ListIdentityProviders: onRegion,
    DeleteIdentityProvider: onProvider,
    *BindIdentity(scope, request) {
      yield* toGrantToPrincipal(scope, request);
      yield* unlessProviderDenied(scope, request);
    },
    *UnbindIdentity(scope, request) {
      yield* onPrincipal(scope, request);
      yield* unlessProviderDenied(scope, request);
    },
    // Changing a registration lets the caller take over or release the service's secrets.
    RegisterManagingService: unlimited,
    ListManagingServices: onRegion,
    DeregisterManagingService: unlimited,
    ReleaseSecret: releaseSecret,
    ExplainDecision: onRegion,
    CheckPermissions: nothing,
    TestAccess: (scope, { principal, action, resource = "*" }) => {
      const provider = providerOfHolder(principal ?? "");
      const target =
        provider === undefined
          ? entity(scope, /(?:^|:)group\//.test(principal ?? "") ? "group" : "principal", principal)
          : entity(scope, "provider", `provider/${provider}`);
      const isTheirs =
        grantLevels.some((level) => level === action) &&
        (isOwnHolder(scope, principal ?? "") || ownGrantOf(scope, folderPrefix(resource) ?? ""));
      return [isTheirs ? unlessDenied(onEntity(scope, target)) : onEntity(scope, target)];
    },
  };
