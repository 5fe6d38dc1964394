// A question to access/ as it is asked about a call: the facts that conditions may rest on, and the
// policies that have a say.
import { remembering } from "../../base/lru-cache.ts";
import type { CallerFacts, RequestFacts, SecretFacts } from "../../access/access-facts.ts";
import { contextKeysOf } from "../../access/context-keys.ts";
import {
  decide,
  type AccessPolicies,
  type AccessRequest,
  type AttachedPolicy,
} from "../../access/decide.ts";
import type { Principal } from "../../access/principal.ts";
import type { EpochMs } from "../../base/ids.ts";
import { arnIn, secretRegionIn } from "../../base/arn.ts";
import {
  copyRegions,
  homeRegionOf,
  isReplica,
  primaryRegionOf,
  ruleOrigin,
  isHolder,
  hasSameKeyIn,
} from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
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
}

export interface Evaluation {
  readonly request: AccessRequest;
  readonly policies: AccessPolicies;
}

/** The question as `region` would ask it. `deciding-region.ts` chooses the region. */
function evaluationIn(
  permission: PermissionRequest,
  state: EvaluationState,
  region: string,
): Evaluation {
  const { effective, known, now } = state;
  const { requester, action, resource } = seenFrom(permission, state.region, region);
  const { principal, sourceIp, userAgent, context = {}, awsActions, simulation } = requester;
  const keys = contextKeysOf(action, {
    caller: callerFactsOf(principal, effective),
    connection: { region, time: now, isSecure: true, sourceIp, userAgent },
    request: context,
    secret: resource && secretFactsOf(resource, context, { here: state.region, region }),
  });
  const attached = isRepair(requester, action) ? undefined : policyOf(known, resource);
  return {
    request: {
      caller: principal,
      action,
      resource: resource?.arn ?? "*",
      context: simulation === undefined ? keys : (key) => simulation.keys.get(key) ?? keys(key),
      otherActions: awsActions,
      otherResource: resource?.otherArn,
      needsResourcePolicy: isLetInByPolicy(resource, attached),
    },
    policies: {
      identity: effective.identity,
      boundary: effective.boundary,
      session: effective.session,
      resource: attached,
    },
  };
}

function callerFactsOf(principal: Principal, { tags, roleArn }: EffectivePolicies): CallerFacts {
  const { arn, account, userId, session, token } = principal;
  // As in AWS, a token's keys do not pass on to chained sessions.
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
function seenFrom(permission: PermissionRequest, here: string, region: string): PermissionRequest {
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

/** `secretsmanager:SecretPrimaryRegion` as it was in another region before this one took over. */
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

function secretFactsOf(resource: Resource, context: RequestFacts, regions: Regions): SecretFacts {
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

/** A role without a trust policy lets in nobody; a key that has none yet is as any resource. */
function isLetInByPolicy(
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

/** What is about to be made has the tags that it is asked with. */
function tagsOf(
  { secret, key, role, entity, keptTags, isNew }: Resource,
  { tags }: RequestFacts,
): RequestFacts["tags"] {
  return isNew === true ? tags : ((secret ?? key ?? role ?? entity)?.tags ?? keptTags);
}

const userNameOf = remembering((arn) => /:user\/(?:.*\/)?([^/]+)$/.exec(arn)?.[1]);

/** What a resource policy is put right with. */
const repairs: ReadonlySet<string> = new Set([
  ...["Get", "Put", "Delete"].map((verb) => `secretsmanager:${verb}ResourcePolicy`),
  ...["kms:GetKeyPolicy", "kms:PutKeyPolicy"],
  // Only its service can change a managed secret's policy.
  "holdfast:ReleaseSecret",
]);

/**
 * A policy may lock out everybody, its author too. The administrator of the configuration file can
 * put it right, and nothing else: the policy denies that one too whatever it denies.
 */
function isRepair({ principal }: Requester, action: string): boolean {
  return principal.kind === "administrator" && repairs.has(action);
}

// As which region a request is authorized. Policies name regions in ARNs and conditions, so the
// same policies can give different answers in two regions. Two features must not change an answer:
//
//   a rule's replica    is authorized as its origin would; an explicit deny for this region wins
//   a stand-in          authorizes what is addressed to the lost region as that region would

/** The question whose answer is the decision. */
export function evaluationOf(permission: PermissionRequest, state: EvaluationState): Evaluation {
  const { known, region: here } = state;
  const { requester, resource } = permission;
  const secret = secretOf(permission, state);
  const ask = (region: string): Evaluation => evaluationIn(permission, state, region);
  const addressed = addressedRegion(known, requester.principal, resource?.named);
  if (secret === undefined) return ask(addressed ?? here);
  if (secret.placement === undefined) return ask(here);
  if (addressed === undefined || !isHolder(secret, addressed)) {
    return askedHere(secret, state, ask);
  }
  // Under another key, the lost region's policies alone no longer keep out whom its key did.
  const own = hasSameKeyIn(secret, addressed) ? undefined : askedIn(secret, here, ask);
  return own === undefined || isAllowed(own) ? askedIn(secret, addressed, ask) : own;
}

/** The use of a key is decided in the same region as the secret that it is used for. */
function secretOf(
  { requester, resource }: PermissionRequest,
  { known }: EvaluationState,
): SecretRecord | undefined {
  const keyUse = requester.context?.keyUse;
  if (keyUse !== undefined) return known.secretWithArn(keyUse.secretArn);
  return resource?.secret ?? resource?.placed;
}

type Ask = (region: string) => Evaluation;

/** gRPC callers sign for no region: what they may do in the lost region, they may do here. */
function askedHere(secret: SecretRecord, { known, region }: EvaluationState, ask: Ask): Evaluation {
  const own = askedIn(secret, region, ask);
  const lost = known.standsInFor().filter((each) => hasSameKeyIn(secret, each));
  if (lost.length === 0 || outcomeOf(own) !== "no_allow") return own;
  return lost.map((each) => askedIn(secret, each, ask)).find(isAllowed) ?? own;
}

function askedIn({ placement }: SecretRecord, region: string, ask: Ask): Evaluation {
  const evaluation = ask(region);
  const origin = ruleOrigin(placement, region);
  if (origin === undefined) return evaluation;
  const outcome = outcomeOf(evaluation);
  return outcome === "allowed" || outcome === "no_allow" ? ask(origin) : evaluation;
}

function isAllowed(evaluation: Evaluation): boolean {
  return outcomeOf(evaluation) === "allowed";
}

function outcomeOf({ request, policies }: Evaluation) {
  const decision = decide(request, policies);
  return decision.allowed ? "allowed" : decision.reason;
}

/** The other region that a request is addressed to, if this region stands in for it now. */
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
