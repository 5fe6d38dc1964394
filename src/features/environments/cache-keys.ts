// The keys of the cache of environments. A cache hit skips the authorization of each secret, so two
// reads may have the same response key only if every policy decides the same for both.
//
// A decision can depend on condition keys, and only a finished read knows which ones its policies
// consulted. A lookup therefore takes two steps. Suppose that role/api may read `shared/` only from
// certain addresses:
//
// 1. The key `forConditions` identifies the request, the role and its policies. Under that key, the
//    previous read has stored that it consulted `aws:SourceIp`.
// 2. The key `forResponse` adds this caller's value of `aws:SourceIp`. A session of the role at the
//    same address finds the response, and a session at another address does not.
//
// The keys leave out a secret's tags and resource policy, because a change of those invalidates the
// entry anyway.
import { quotaKeyOf } from "../../core/access/principal.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { effectivePolicies } from "../../core/services/authorization/effective-policies.ts";
import { callerKeysOf } from "../../core/services/authorization/evaluation.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { Target } from "./snapshot.ts";

export interface CacheableRequest {
  readonly target: Target;
  /** Encodes every other field of the request on which the response depends. */
  readonly variant: string;
}

interface CacheKeys {
  readonly forConditions: string;
  readonly forResponse: (conditionKeys: readonly string[]) => string;
}

/**
 * Returns the cache key of a snapshot, which holds the records of an environment's secrets.
 *
 * A snapshot does not depend on the caller's permissions, but it does depend on the region that the
 * request addresses. For example, after a failover `us-west-2` also serves requests that are signed
 * for `us-east-1`. Those requests do not see the secrets that belong only to `us-west-2`.
 */
export function buildSnapshotKey({ caller }: OperationCall, target: Target): string {
  return JSON.stringify([target, caller.principal.signedFor]);
}

/** Returns undefined if the caller's credential is no longer valid. Such a read is not cached. */
export function buildCacheKeys(
  call: OperationCall,
  { target, variant }: CacheableRequest,
): CacheKeys | undefined {
  const { known, region, clock } = call.deps.access;
  const { principal } = call.caller;
  const now = clock.now();
  // A grant expires without any write to the store, so each read must find the policies again.
  const effective = effectivePolicies(principal, known, now);
  if (typeof effective === "string") return undefined;
  const { identity, boundary, session = [] } = effective;
  const layers = [identity, boundary ? [boundary] : [], session];
  const policyIdsByLayer = layers.map((layer) => layer.map(({ policy }) => identifyPolicy(policy)));
  // Only a cache miss updates the secrets' dates of last access. The key includes the day, so that
  // the first read of each day misses.
  const day = Math.floor(now / dayMs);
  const forConditions = [
    buildSnapshotKey(call, target),
    variant,
    principal.kind,
    // All sessions of a role have the same quota key, so they can reuse each other's responses.
    quotaKeyOf(principal),
    day,
    ...policyIdsByLayer,
  ].join("\n");
  const lookUpValues = callerKeysOf(call.caller, { known, effective, region, now });
  const forResponse = (conditionKeys: readonly string[]): string => {
    const conditions = conditionKeys.map((key) => [key, lookUpValues(key)]);
    return `${forConditions}\n${JSON.stringify(conditions)}`;
  };
  return { forConditions, forResponse };
}

const policyIds = new WeakMap<object, number>();
let lastPolicyId = 0;

/** Gives each compiled policy a number. An edited policy is a new object, and gets a new number. */
function identifyPolicy(policy: object): number {
  const known = policyIds.get(policy);
  if (known !== undefined) return known;
  lastPolicyId += 1;
  policyIds.set(policy, lastPolicyId);
  return lastPolicyId;
}
