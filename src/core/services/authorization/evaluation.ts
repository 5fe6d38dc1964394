// Builds the input of the policy engine (access/) for one request: the context keys that conditions
// can test, and the policies that apply.
import { memoized, maxCachedCallers } from "../../../base/lru-cache.ts";
import type {
  CallerAttributes,
  RequestContext,
  SecretAttributes,
} from "../../access/access-attributes.ts";
import { contextKeysOf } from "../../access/context-keys.ts";
import {
  decide,
  type AccessPolicies,
  type AccessRequest,
  type AttachedPolicy,
} from "../../access/decide.ts";
import type { Principal } from "../../access/principal.ts";
import type { EpochMs } from "../../../base/ids.ts";
import { arnIn, secretNameIn, secretRegionIn } from "../../../base/arn.ts";
import {
  copyRegions,
  homeRegionOf,
  isReplica,
  primaryRegionOf,
  ruleOrigin,
} from "../../secrets/placement.ts";
import { governingRegion, isKnownIn, sharesKeyWith } from "../../secrets/retired-holders.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { isMatched } from "./replication-rules.ts";
import { findRetirementOf } from "./retired-folders.ts";
import type { Requester } from "./authorization.ts";
import type { Resource } from "./resource.ts";
import type { EffectivePolicies } from "./effective-policies.ts";
import type { KnownPrincipals } from "./known-principals.ts";

export interface PermissionRequest {
  readonly requester: Requester;
  readonly action: string;
  readonly resource: Resource | undefined;
}

export interface EvaluationState {
  readonly known: KnownPrincipals;
  readonly effective: EffectivePolicies;
  readonly region: string;
  readonly now: EpochMs;
  /** Receives each condition key and policy variable on which the decision depends. */
  readonly consulted?: Set<string> | undefined;
  /** For a prediction, which has to assume what only a real request knows. */
  readonly rewrite?: (policies: AccessPolicies) => AccessPolicies;
}

export interface Evaluation {
  readonly request: AccessRequest;
  readonly policies: AccessPolicies;
}

/** Builds the evaluation that decides the request. */
export function evaluationOf(permission: PermissionRequest, state: EvaluationState): Evaluation {
  const evaluation = chooseRegion(permission, state);
  const { resource } = permission;
  const retired = resource && findRetirementOf(state.known.records, resource);
  if (resource === undefined || retired === undefined || !isAllowed(evaluation)) return evaluation;
  // An action on a secret that a retirement has left must be allowed above the retired folder too.
  const arn = resource.arn.slice(0, resource.arn.lastIndexOf(":") + 1) + retired.parent;
  return chooseRegion({ ...permission, resource: { named: resource.named, arn } }, state);
}

/** Builds the evaluation as `region` would. */
function evaluationIn(
  permission: PermissionRequest,
  state: EvaluationState,
  region: string,
): Evaluation {
  const { effective, known, now } = state;
  const { requester, action, resource } = translateToRegion(permission, state.region, region);
  const {
    principal,
    sourceIp,
    userAgent,
    context = {},
    awsActions,
    simulation,
    review,
  } = requester;
  const keys = contextKeysOf(action, {
    caller: callerAttributesOf(principal, effective),
    connection: { region, time: now, isSecure: true, sourceIp, userAgent },
    request: context,
    isReviewed: review !== undefined,
    secret: resource && secretAttributesOf(resource, context, { here: state.region, region }),
  });
  const attached = isRepair(requester, action) ? undefined : policyOf(known, resource);
  const { boundary, session } = effective;
  const confinedTo = withPlannedShare(effective.confinedTo, review);
  const identity = review?.grant ? [...effective.identity, review.grant] : effective.identity;
  const policies = { identity, boundary, session, confinedTo, resource: attached };
  return {
    request: {
      caller: principal,
      action,
      resource: resource?.arn ?? "*",
      context:
        simulation === undefined
          ? tracked(keys, attached, state)
          : (key) => simulation.keys.get(key) ?? keys(key),
      otherActions: awsActions,
      otherResource: resource?.otherArn,
      needsResourcePolicy: requiresResourcePolicy(resource, attached),
    },
    policies: state.rewrite ? state.rewrite(policies) : policies,
  };
}

type ContextKeys = AccessRequest["context"];

function tracked(
  keys: ContextKeys,
  attached: AttachedPolicy | undefined,
  { consulted }: EvaluationState,
): ContextKeys {
  if (consulted === undefined) return keys;
  // A resource policy can name one session of a role, and this key has the session's name.
  const namesSession = attached?.policy.statements.some(({ statement }) =>
    statement.principals.items.some((each) => each.kind === "arn" && each.arn.includes(":sts:")),
  );
  if (namesSession) consulted.add("aws:userid");
  return (key) => {
    consulted.add(key);
    return keys(key);
  };
}

/** The values of the condition keys that depend on the caller, its connection or the time. */
export function callerKeysOf(
  { principal, sourceIp, userAgent }: Requester,
  state: EvaluationState,
): ContextKeys {
  const permission = {
    requester: { principal, sourceIp, userAgent },
    action: "secretsmanager:GetSecretValue",
    resource: undefined,
  };
  return evaluationIn(permission, state, state.region).request.context;
}

function callerAttributesOf(
  principal: Principal,
  { tags, roleArn }: EffectivePolicies,
): CallerAttributes {
  const { arn, account, userId, session, token } = principal;
  // As in AWS, a web identity token's condition keys are not inherited by chained sessions.
  const isFirst = session?.begunBy?.length === 0;
  return {
    arn,
    account,
    userId,
    userName: userNameOf(arn),
    roleArn,
    tags,
    tokenIssuedAt: session?.issuedAt,
    sourceIdentity: session?.sourceIdentity,
    webIdentity: isFirst ? session.webIdentity : token?.identity,
    claims: token?.claims,
  };
}

/** The same request with the ARNs and service names of another region. */
function translateToRegion(
  permission: PermissionRequest,
  here: string,
  region: string,
): PermissionRequest {
  if (region === here) return permission;
  const { requester, action, resource } = permission;
  const there = (arn: string): string => arnIn(arn, here, region);
  const { kmsKeyId, kmsKeyArn, rotationLambdaArn, keyUse } = requester.context ?? {};
  const context = {
    ...requester.context,
    kmsKeyId: kmsKeyId && there(kmsKeyId),
    kmsKeyArn: kmsKeyArn && there(kmsKeyArn),
    rotationLambdaArn: rotationLambdaArn && there(rotationLambdaArn),
    keyUse: keyUse && {
      ...keyUse,
      viaService: `secretsmanager.${region}.amazonaws.com`,
      secretArn: there(keyUse.secretArn),
    },
  };
  return {
    requester: { ...requester, context },
    action,
    resource: resource && { ...resource, arn: there(resource.arn) },
  };
}

/** `secretsmanager:SecretPrimaryRegion` as `region` saw it, before any failover to this one. */
function primaryRegionIn(secret: SecretRecord, { here, region }: Regions): string | undefined {
  if (region === here) return primaryRegionOf(secret);
  const { placement } = secret;
  const holders = [here, ...copyRegions(secret).map((copy) => copy.region)];
  if (holders.filter((each) => ruleOrigin(placement, each) === undefined).length <= 1) {
    return undefined;
  }
  const isTakenOver = !isReplica(secret) && placement?.lineage.at(-1)?.home === region;
  return isTakenOver ? region : homeRegionOf(secret);
}

interface Regions {
  readonly here: string;
  readonly region: string;
}

function secretAttributesOf(
  resource: Resource,
  context: RequestContext,
  regions: Regions,
): SecretAttributes {
  const { arn, secret, key } = resource;
  const functionArn = secret?.rotation?.functionArn;
  return {
    arn,
    type: secret?.type,
    rotationLambdaArn: functionArn && arnIn(functionArn, regions.here, regions.region),
    primaryRegion: secret && primaryRegionIn(secret, regions),
    tags: tagsOf(resource, context),
    aliases: key?.aliases,
  };
}

/**
 * Whether the resource's own policy must allow the caller. Always true for a role, so one without a
 * trust policy cannot be assumed; true for a key only if its key policy applies.
 */
function requiresResourcePolicy(
  { role, key }: Pick<Resource, "role" | "key"> = {},
  attached: AttachedPolicy | undefined,
): boolean {
  return role !== undefined || (attached !== undefined && key !== undefined);
}

function policyOf(
  known: KnownPrincipals,
  resource: Resource | undefined,
): AttachedPolicy | undefined {
  const { secret, keptPolicy, keptPrincipals, key, role } = resource ?? {};
  if (role !== undefined) {
    const { trustPolicy: text, trusted } = role;
    if (text === undefined) return undefined;
    return { ...known.compiled("trust policy", text, "trust"), named: trusted?.uniqueIds };
  }
  if (key !== undefined) {
    const { policy, policyPrincipals } = key;
    const named = policyPrincipals?.uniqueIds;
    return { ...known.compiled("key policy", policy, "resource"), named };
  }
  if (secret !== undefined) return known.resourcePolicy(secret, keptPolicy);
  if (keptPolicy === undefined) return undefined;
  return { ...known.compiled("resource policy", keptPolicy, "resource"), named: keptPrincipals };
}

/** A resource that the request creates has the request's tags. */
function tagsOf(
  { secret, key, role, entity, keptTags, isNew }: Resource,
  { tags }: RequestContext,
): RequestContext["tags"] {
  return isNew === true ? tags : ((secret ?? key ?? role ?? entity)?.tags ?? keptTags);
}

const userNameOf = memoized((arn) => /:user\/(?:.*\/)?([^/]+)$/.exec(arn)?.[1], maxCachedCallers);

/** The actions needed to repair a resource policy or key policy. */
const repairActions: ReadonlySet<string> = new Set([
  ...["Get", "Put", "Delete"].map((verb) => `secretsmanager:${verb}ResourcePolicy`),
  ...["kms:GetKeyPolicy", "kms:PutKeyPolicy"],
  // Only the managing service can change a managed secret's policy, so the repair is to release it.
  "holdfast:ReleaseSecret",
]);

/**
 * A policy can lock out every principal, including its author. The configuration file's
 * administrator therefore bypasses it for repair actions. For all other actions it applies.
 */
function isRepair({ principal }: Requester, action: string): boolean {
  return principal.kind === "administrator" && repairActions.has(action);
}

// Chooses the region to authorize a request as. Policies name regions in ARNs and conditions, so
// their result can differ between regions. Two features must not change the result:
//
// - A replica created by a replication rule is authorized as in its origin region, except that an
//   explicit deny for this region wins. So is an absent name that a standby rule matches.
// - A region that stands in for a lost region authorizes requests addressed to that region as the
//   lost region would.
//
// These two rules go on applying after the other region has been retired.

function chooseRegion(permission: PermissionRequest, state: EvaluationState): Evaluation {
  const { known, region: here } = state;
  const { requester, resource } = permission;
  const secret = secretOf(permission, state);
  const evaluate = (region: string): Evaluation => evaluationIn(permission, state, region);
  const addressed = addressedRegion(known, requester.principal, resource?.named);
  if (secret === undefined) {
    if (addressed !== undefined) return evaluate(addressed);
    return evaluateByRule(originOfAbsent(permission, state), here, evaluate);
  }
  if (secret.placement === undefined) return evaluate(here);
  if (addressed === undefined || !isKnownIn(secret, addressed)) {
    return evaluateLocally(secret, state, evaluate);
  }
  // If the key differs here, the lost region's key policy no longer restricts access, so the
  // request must also be allowed as this region.
  const own = sharesKeyWith(secret, addressed) ? undefined : evaluateAs(secret, here, evaluate);
  return own === undefined || isAllowed(own) ? evaluateAs(secret, addressed, evaluate) : own;
}

/** The secret that selects the region. For a use of a KMS key, the secret it is used for. */
function secretOf(
  { requester, resource }: PermissionRequest,
  { known }: EvaluationState,
): SecretRecord | undefined {
  const keyUse = requester.context?.keyUse;
  if (keyUse !== undefined) return known.secretWithArn(keyUse.secretArn);
  return resource?.secret ?? resource?.placed;
}

/** The region whose standby rule matches the absent secret that the request is about. */
function originOfAbsent(
  { requester: { context = {} }, resource }: PermissionRequest,
  { known, region }: EvaluationState,
): string | undefined {
  const origins = known.standbyRules();
  if (origins.length === 0 || resource === undefined) return undefined;
  const arn = context.keyUse?.secretArn ?? resource.arn;
  if (secretRegionIn(arn) !== region || known.secretWithArn(arn) !== undefined) return undefined;
  const name = secretNameIn(arn).replace(/-\?+$/, "");
  const tags = context.keyUse ? context.tags : tagsOf(resource, context);
  return origins.find(({ rules }) => isMatched(rules, { name, tags }))?.origin;
}

type Evaluate = (region: string) => Evaluation;

/**
 * gRPC requests are not signed for a region. Absent an explicit deny here, a request is allowed if
 * a lost region that used the same key would allow it.
 */
function evaluateLocally(
  secret: SecretRecord,
  { known, region }: EvaluationState,
  evaluate: Evaluate,
): Evaluation {
  const own = evaluateAs(secret, region, evaluate);
  const lost = known.standsInFor().filter((each) => sharesKeyWith(secret, each));
  if (lost.length === 0 || outcomeOf(own) !== "no_allow") return own;
  return lost.map((each) => evaluateAs(secret, each, evaluate)).find(isAllowed) ?? own;
}

function evaluateAs({ placement }: SecretRecord, region: string, evaluate: Evaluate): Evaluation {
  return evaluateByRule(governingRegion(placement, region), region, evaluate);
}

function evaluateByRule(
  origin: string | undefined,
  region: string,
  evaluate: Evaluate,
): Evaluation {
  const evaluation = evaluate(region);
  if (origin === undefined) return evaluation;
  const outcome = outcomeOf(evaluation);
  return outcome === "allowed" || outcome === "no_allow" ? evaluate(origin) : evaluation;
}

function isAllowed(evaluation: Evaluation): boolean {
  return outcomeOf(evaluation) === "allowed";
}

function outcomeOf({ request, policies }: Evaluation) {
  const decision = decide(request, policies);
  return decision.allowed ? "allowed" : decision.reason;
}

/** The other region that a request is addressed to, if this region now stands in for it. */
export function addressedRegion(
  known: Pick<KnownPrincipals, "standsInFor">,
  { signedFor }: Pick<Principal, "signedFor">,
  secretId?: string,
): string | undefined {
  const regions = known.standsInFor();
  if (regions.length === 0) return undefined;
  const region = signedFor ?? secretRegionIn(secretId ?? "");
  return regions.find((each) => each === region);
}

function withPlannedShare(
  confinedTo: readonly AttachedPolicy[] | undefined,
  review: Requester["review"],
): readonly AttachedPolicy[] | undefined {
  return confinedTo && review?.isShare && review.grant ? [...confinedTo, review.grant] : confinedTo;
}
