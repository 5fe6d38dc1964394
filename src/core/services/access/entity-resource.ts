// Principals, groups, policies and providers as resources to authorize.
import { issuerInArn, oidcProviderArn } from "../../access/web-identity.ts";
import { issuerId } from "../authorization/outside-identity.ts";
import type { Resource } from "../authorization/resource.ts";
import { own, type CallerInState, type Permission, type Scope } from "../requirements.ts";
import { entityArn, entityId, parseEntity, policyNamed, type EntityName } from "../entity-names.ts";
import type { IdentityProvider } from "../../../generated/record-types.ts";
import { isReadyMade, readyMadePolicy } from "../../access/ready-made-policies.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

type Deps = Pick<CallerInState, "deps">;

/** An existing entity is authorized by its own ARN, whose path a denial does not reveal. */
export function entityResource({ deps, records }: Scope, target: EntityName): Resource {
  const { account } = deps.identity;
  const { kind, name, path } = target;
  const named = entityArn(account, target);
  // A path means that the request creates the entity, so any existing one is ignored.
  if (path !== undefined) return { named, arn: named };
  if (kind === "provider") {
    return withProvider(
      { named, arn: named },
      account,
      records.get(recordTables.identityProvider, name),
    );
  }
  if (kind === "group") {
    return { named, arn: records.get(recordTables.group, name)?.arn ?? named, arnIfAbsent: named };
  }
  const entity =
    kind === "policy"
      ? records.get(recordTables.policy, name)
      : records.get(recordTables.principal, entityId(target));
  // The ARN of a ready-made policy names another account, though its record is this account's.
  const arn = entity === undefined || isReadyMade(entity) ? named : entity.arn;
  return { named, arn, arnIfAbsent: named, entity };
}

function withProvider(
  resource: Resource,
  account: string,
  entity: IdentityProvider | undefined,
): Resource {
  const otherArn = entity?.kind === "oidc" ? oidcProviderArn(account, entity.issuer) : undefined;
  return { ...resource, otherArn, entity };
}

/** The ARN of a managed policy, by its name or ARN. */
export function policyArn(scope: Scope, policy: string): string {
  const target = policyNamed(policy);
  const found = scope.records.get(recordTables.policy, target.name) ?? readyMadePolicy(policy);
  return found?.arn ?? entityResource(scope, target).arn;
}

/** Requires the operation's action on an entity. `boundary` is the one that the request sets. */
export function onEntity(
  scope: Scope,
  target: EntityName | undefined,
  boundary?: string,
): Permission {
  if (target === undefined) return own(scope);
  const isExisting =
    target.path === undefined && (target.kind === "user" || target.kind === "role");
  const name =
    boundary ??
    (isExisting
      ? scope.records.get(recordTables.principal, entityId(target))?.boundary
      : undefined) ??
    "";
  const boundaryArn = name === "" ? undefined : policyArn(scope, name);
  return own(
    { ...scope, context: { ...scope.context, boundaryArn } },
    entityResource(scope, target),
  );
}

/** The holder of an inline policy, or the managed policy itself. */
export function policyTarget(
  { deps }: Deps,
  {
    policyName,
    holder,
  }: { readonly policyName?: string | undefined; readonly holder?: string | undefined },
): EntityName | undefined {
  if (holder !== undefined) return parseEntity(deps.identity.account, "holder", holder);
  return policyName === undefined ? undefined : policyNamed(policyName);
}

/** Parses `provider/<name>`, or the ARN by which trust policies name an OIDC provider. */
export function providerNamed({ deps }: Deps, text: string): EntityName {
  const { account } = deps.identity;
  const issuer = issuerInArn(text);
  if (issuer === undefined || text !== oidcProviderArn(account, issuer)) {
    return parseEntity(account, "provider", text);
  }
  const found = deps.access.known.identityProviderAt(issuer);
  if (found !== undefined) return { kind: "provider", name: found.name };
  // No record is named by an ARN, so a lookup of this name finds nothing.
  return { kind: "provider", name: text };
}

/** `text` is a name or an ARN. A denial repeats it, and never reveals the provider's own name. */
export function providerResource(scope: Scope, text: string): Resource {
  const resource = entityResource(scope, providerNamed(scope, text));
  const issuer = issuerInArn(text);
  if (issuer === undefined) return resource;
  const arnIfAbsent = entityArn(scope.deps.identity.account, namedAfter(issuer));
  const arn = resource.entity === undefined ? arnIfAbsent : resource.arn;
  return { ...resource, named: text, arn, arnIfAbsent, otherArn: text };
}

/** The default name of a provider, derived from its `issuer` (given without the scheme). */
export function namedAfter(issuer: string): EntityName {
  const plain = issuer.replace(/[^\w.-]/g, "_").slice(0, 100);
  const name = plain === issuer ? plain : `${plain}-${issuerId(issuer).slice(0, 8)}`;
  return { kind: "provider", name };
}
