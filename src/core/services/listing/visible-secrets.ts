// Which secrets a listing shows. A caller who may list only its own gets those that it may
// describe, and nothing in a response depends on the others: not a page's length, nor its token.
import { exceptionsOf, overlaps, secretOf } from "../../access/grant-scope.ts";
import { allowedPrefixes, couldAllowAll, couldDeny } from "../../access/statement-prefixes.ts";
import { unmintedArn } from "../../../base/arn.ts";
import { policyAction } from "../../../contract/operations.ts";
import type { Grant } from "../../../generated/record-types.ts";
import { governingRegion } from "../../secrets/retired-holders.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { effectivePolicies, type EffectivePolicies } from "../authorization/effective-policies.ts";
import { addressedRegion } from "../authorization/evaluation.ts";
import type { Resource } from "../authorization/resource.ts";
import type { OperationCall } from "../operation-call.ts";
import { isVisible } from "../regions/stand-in.ts";
import { isMet, listing, type Permission } from "../requirements.ts";
import { requestableFolder } from "../authorization/grant-holders.ts";
import type { CallerInState } from "../requirements.ts";

const describe = policyAction("DescribeSecret");
/** Each prefix costs a lookup. Beyond this many, one scan of all names is cheaper. */
const maxPrefixes = 500;

/** Whether the caller lacks `all`, and so gets only its own secrets. */
export function isLimited(call: OperationCall, all: Permission = listing): boolean {
  return !isMet(call, [all]);
}

export function mayDescribe(call: CallerInState, resource: Resource): boolean {
  return isMet(call, [{ action: describe, resource }]);
}

/** Whether a limited caller's listing shows a secret. */
export function ownedBy(call: OperationCall): (secret: SecretRecord) => boolean {
  const addressed = addressedRegion(call.deps.access.known, call.caller.principal);
  return (secret) =>
    isVisible(secret, addressed) &&
    mayDescribe(call, { named: secret.name, arn: secret.arn, secret });
}

type Policies = EffectivePolicies["identity"];

/** Each must allow a call: the identity's policies, then its boundary and its session's, if any. */
function layersOf({ deps: { access }, caller }: OperationCall): readonly [Policies, ...Policies[]] {
  const effective = effectivePolicies(caller.principal, access.known, access.clock.now());
  if (typeof effective === "string") return [[]];
  const { identity, boundary, session } = effective;
  return [identity, ...(boundary ? [[boundary]] : []), ...(session?.length ? [session] : [])];
}

/** For a secret whose tags are no longer known: whether a Deny could have depended on them. */
export function couldBeHidden(call: OperationCall, name: string): boolean {
  return couldDeny(layersOf(call).flat(), describe, name);
}

/** What tells a limited caller that it may not see all of a prefix. No secret is looked at. */
export function partialNotice(
  call: OperationCall,
  prefix: string,
): { readonly isPartial?: true; readonly requestablePrefix?: string | undefined } {
  if (!isLimited(call)) return {};
  const [identity, ...limits] = layersOf(call);
  const isLimit = (policies: Policies): boolean => !couldAllowAll(policies, describe, prefix);
  // No request lifts a Deny or a boundary.
  if (couldDeny([identity, ...limits].flat(), describe, prefix) || limits.some(isLimit)) {
    return { isPartial: true };
  }
  const whole = identity.filter((each) => !("grant" in each && leavesOut(each.grant, prefix)));
  // Only a `*` matches both of these names, which no secret has.
  const mayDescribeAny = [`${prefix}\0`, `${prefix}\0\0`].every((named) =>
    mayDescribe(call, { named, arn: unmintedArn(call.deps.identity, named) }),
  );
  if (!isLimit(whole) && mayDescribeAny) return {};
  const { records } = call.deps.access.known;
  const wanted = { name: prefix, level: "read" };
  const requestablePrefix = requestableFolder(records, call.caller.principal, wanted);
  return { isPartial: true, requestablePrefix };
}

function leavesOut({ prefix }: Grant, wanted: string): boolean {
  const isExcepted = exceptionsOf(prefix).some((each) => overlaps(each, wanted));
  return isExcepted || secretOf(prefix) !== undefined;
}

/**
 * Sorted, disjoint prefixes that cover a limited caller's secrets: those that its policies could
 * allow, and those whose resource policy names it.
 */
export async function ownPrefixes(call: OperationCall): Promise<readonly string[]> {
  const { view } = call.deps.group;
  const { session, userId = "-" } = call.caller.principal;
  const range = { index: "principal", direction: "ascending", after: undefined } as const;
  const prefix = session?.role.uniqueId ?? userId;
  const named = await view.indexed({ ...range, prefix, limit: maxPrefixes + 1 });
  const all = [...allowedPrefixes(layersOf(call)[0], describe), ...named.map(({ name }) => name)];
  const disjoint = outermost(all);

  const isTooMany = named.length > maxPrefixes || disjoint.length > maxPrefixes;
  // In a filter, "!" negates.
  const isUsable = view.isIndexComplete() && !disjoint.some((each) => each.startsWith("!"));
  return isUsable && !isTooMany ? disjoint : [""];
}

function outermost(prefixes: readonly string[]): readonly string[] {
  const kept: string[] = [];
  for (const each of prefixes.toSorted()) {
    if (kept.length === 0 || !each.startsWith(kept.at(-1) ?? "")) kept.push(each);
  }
  return kept;
}

/** Whether the listing of a caller who may list all secrets shows this one. */
export function listableBy({ deps, caller }: OperationCall): (secret: SecretRecord) => boolean {
  const addressed = addressedRegion(deps.access.known, caller.principal);
  const viewer = { ...caller, onAllowed: undefined, silent: true } as const;
  const listedBy = new Map<string, boolean>();
  // A replica created by a rule is listed only if the caller may list secrets in its origin region.
  const mayList = (secret: SecretRecord): boolean => {
    const origin = governingRegion(secret.placement, addressed ?? deps.identity.region);
    if (origin === undefined) return true;
    const resource = { named: "*", arn: "*", placed: secret };
    const isListed =
      listedBy.get(origin) ??
      deps.authorize(viewer, "secretsmanager:ListSecrets", resource) === undefined;
    listedBy.set(origin, isListed);
    return isListed;
  };
  return (secret) => isVisible(secret, addressed) && mayList(secret);
}

/** Whether a response may name an existing secret: the caller may list secrets, or describe it. */
export function nameVisibleTo(call: CallerInState): (name: string) => boolean {
  if (isMet(call, [listing])) return () => true;
  return (name) => {
    const secret = call.deps.group.view.secret(name, "once");
    return secret !== undefined && mayDescribe(call, { named: name, arn: secret.arn, secret });
  };
}
