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
import type { Asker, Resource } from "./authorization.ts";
import type { KnownPrincipals, Standing } from "./known-principals.ts";

export interface Asking {
  readonly asker: Asker;
  readonly action: string;
  readonly resource: Resource | undefined;
}

interface Grounds {
  readonly known: KnownPrincipals;
  readonly standing: Standing;
  readonly region: string;
  readonly now: EpochMs;
}

export interface Question {
  readonly request: AccessRequest;
  readonly policies: AccessPolicies;
}

/** The question as `region` would ask it. `deciding-region.ts` chooses the region. */
function questionIn(asking: Asking, grounds: Grounds, region: string): Question {
  const { standing, known, now } = grounds;
  const { asker, action, resource } = seenFrom(asking, grounds.region, region);
  const { principal, sourceIp, userAgent, asked = {} } = asker;
  const context = contextKeysOf(action, {
    caller: callerFactsOf(principal, standing),
    connection: { region, time: now, isSecure: true, sourceIp, userAgent },
    request: asked,
    secret: resource && secretFactsOf(resource, asked, { here: grounds.region, region }),
  });
  const attached = isRepair(asker, action) ? undefined : policyOf(known, resource);
  return {
    request: {
      caller: principal,
      action,
      resource: resource?.arn ?? "*",
      context,
      needsResourcePolicy: isLetInByPolicy(resource, attached),
    },
    policies: {
      identity: standing.identity,
      boundary: standing.boundary,
      session: standing.session,
      resource: attached,
    },
  };
}

function callerFactsOf(principal: Principal, { tags, roleArn }: Standing): CallerFacts {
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
function seenFrom(asking: Asking, here: string, region: string): Asking {
  if (region === here) return asking;
  const { asker, action, resource } = asking;
  const there = (arn: string): string => arnIn(arn, here, region);
  const { kmsKeyId, kmsKeyArn, rotationLambdaArn, keyUse } = asker.asked ?? {};
  const asked = {
    ...asker.asked,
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
    asker: { ...asker, asked },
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

function secretFactsOf(resource: Resource, asked: RequestFacts, regions: Regions): SecretFacts {
  const { arn, secret, key } = resource;
  const functionArn = secret?.rotation?.functionArn;
  return {
    arn,
    type: secret?.type,
    rotationLambdaArn: functionArn && arnIn(functionArn, regions.here, regions.region),
    primaryRegion: secret && primaryRegionIn(secret, regions),
    tags: tagsOf(resource, asked),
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
  const { secret, keptPolicy, key, role } = resource ?? {};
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
  return secret && known.resourcePolicy(secret, keptPolicy);
}

/** What is about to be made has the tags that it is asked with. */
function tagsOf(
  { secret, key, role, changed, keptTags, isNew }: Resource,
  { tags }: RequestFacts,
): RequestFacts["tags"] {
  return isNew === true ? tags : ((secret ?? key ?? role ?? changed)?.tags ?? keptTags);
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
function isRepair({ principal }: Asker, action: string): boolean {
  return principal.kind === "administrator" && repairs.has(action);
}

// As which region a request is authorized. Policies name regions in ARNs and conditions, so the
// same policies can give different answers in two regions. Two features must not change an answer:
//
//   a rule's replica    is authorized as its origin would; an explicit deny for this region wins
//   a stand-in          authorizes what is addressed to the lost region as that region would

/** The question whose answer is the decision. */
export function questionOf(asking: Asking, grounds: Grounds): Question {
  const { known, region: here } = grounds;
  const { asker, resource } = asking;
  const secret = secretOf(asking, grounds);
  const ask = (region: string): Question => questionIn(asking, grounds, region);
  const addressed = addressedRegion(known, asker.principal, resource?.named);
  if (secret === undefined) return ask(addressed ?? here);
  if (secret.placement === undefined) return ask(here);
  if (addressed === undefined || !isHolder(secret, addressed)) {
    return askedHere(secret, grounds, ask);
  }
  // Under another key, the lost region's policies alone no longer keep out whom its key did.
  const own = hasSameKeyIn(secret, addressed) ? undefined : askedIn(secret, here, ask);
  return own === undefined || isAllowed(own) ? askedIn(secret, addressed, ask) : own;
}

/** The use of a key is decided in the same region as the secret that it is used for. */
function secretOf({ asker, resource }: Asking, { known }: Grounds): SecretRecord | undefined {
  const keyUse = asker.asked?.keyUse;
  if (keyUse !== undefined) return known.secretWithArn(keyUse.secretArn);
  return resource?.secret ?? resource?.placed;
}

type Ask = (region: string) => Question;

/** gRPC callers sign for no region: what they may do in the lost region, they may do here. */
function askedHere(secret: SecretRecord, { known, region }: Grounds, ask: Ask): Question {
  const own = askedIn(secret, region, ask);
  const lost = known.standsInFor().filter((each) => hasSameKeyIn(secret, each));
  if (lost.length === 0 || outcomeOf(own) !== "no_allow") return own;
  return lost.map((each) => askedIn(secret, each, ask)).find(isAllowed) ?? own;
}

function askedIn({ placement }: SecretRecord, region: string, ask: Ask): Question {
  const question = ask(region);
  const origin = ruleOrigin(placement, region);
  if (origin === undefined) return question;
  const outcome = outcomeOf(question);
  return outcome === "allowed" || outcome === "no_allow" ? ask(origin) : question;
}

function isAllowed(question: Question): boolean {
  return outcomeOf(question) === "allowed";
}

function outcomeOf({ request, policies }: Question) {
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
