// A question to access/ as it is asked about a call: the facts that conditions may rest on, and the
// policies that have a say.
import { remembering } from "../../base/remembering.ts";
import type { CallerFacts, RequestFacts, SecretFacts } from "../../access/access-facts.ts";
import { contextKeysOf } from "../../access/context-keys.ts";
import type { AccessPolicies, AccessRequest, AttachedPolicy } from "../../access/decide.ts";
import type { Principal } from "../../access/principal.ts";
import type { EpochMs } from "../../base/ids.ts";
import { arnIn } from "../../base/arn.ts";
import { copyRegions, homeRegionOf, isReplica, primaryRegionOf } from "../../secrets/placement.ts";
import { ruleOrigin } from "../../secrets/rule-replicas.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { Asker, Resource } from "./authorization.ts";
import type { KnownPrincipals } from "./known-principals.ts";
import type { Standing } from "./standing.ts";

export interface Asking {
  readonly asker: Asker;
  readonly action: string;
  readonly resource: Resource | undefined;
}

export interface Grounds {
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
export function questionIn(asking: Asking, grounds: Grounds, region: string): Question {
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
  const { arn, account, userId, session } = principal;
  const tokenIssuedAt = session?.issuedAt;
  return { arn, account, userId, userName: userNameOf(arn), roleArn, tags, tokenIssuedAt };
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
]);

/**
 * A policy may lock out everybody, its author too. The administrator of the configuration file can
 * put it right, and nothing else: the policy denies that one too whatever it denies.
 */
function isRepair({ principal }: Asker, action: string): boolean {
  return principal.kind === "administrator" && repairs.has(action);
}
