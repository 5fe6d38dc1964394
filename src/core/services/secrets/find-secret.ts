// Finds the secret that a `SecretId` names.
import type { Principal } from "../../access/principal.ts";
import {
  arnIn,
  arnSuffix,
  parseSecretId,
  storedSecretArn,
  unmintedArn,
  type RegionIdentity,
  type SecretReference,
} from "../../../base/arn.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { isReplica } from "../../secrets/placement.ts";
import { definitionName } from "../../../contract/environment-definition.ts";
import { folderOf } from "../../../contract/references.ts";
import { definesEnvironment } from "../../secrets/commands/accept-definition.ts";
import type { SecretRecord, SecretTarget } from "../../secrets/secret.ts";
import type { Resource } from "../authorization/resource.ts";
import type { ServiceDeps } from "../deps.ts";
import { addressedRegion } from "../authorization/evaluation.ts";
import { findRetirement } from "../authorization/retired-folders.ts";
import { isVisible } from "../regions/stand-in.ts";
import type { CallerInState } from "../requirements.ts";
import type { StateView } from "../../machine/state-view.ts";
import { lastPolicyOf } from "../../machine/history.ts";

/** AWS's validator also accepts `!`, which the names of managed secrets contain. */
const allowedName = /^[A-Za-z0-9/_+=.@!-]+$/;

/** Throws `invalid_name`. */
export function requireAllowedName(name: string): void {
  if (!allowedName.test(name)) throw refuseCall("invalid_name", {});
}

/** Throws `invalid_name`. Like AWS, it checks the characters only of an ID that is not an ARN. */
export function requireAllowedSecretId(secretId: string): void {
  if (!secretId.startsWith("arn:")) requireAllowedName(secretId);
}

type Call = Pick<CallerInState, "deps" | "caller">;

/** Throws `secret_not_found`. */
export function findSecret(call: Call, secretId: string): SecretRecord {
  const { secret } = lookUpSecret(call, secretId);
  if (secret === undefined) throw refuseCall("secret_not_found", {});
  return secret;
}

/** Also throws `secret_deleted`, for a secret that is scheduled for deletion. */
export function findLiveSecret(call: Call, secretId: string): SecretRecord {
  const secret = findSecret(call, secretId);
  if (secret.deletion !== undefined) throw refuseCall("secret_deleted", {});
  return secret;
}

/** Also throws `replica_read_only`, outside the secret's primary region. */
export function findOwnSecret(call: Call, secretId: string): SecretRecord {
  const secret = findLiveSecret(call, secretId);
  if (isReplica(secret)) throw refuseCall("replica_read_only", {});
  return secret;
}

/** Throws `secret_retired`. Call it before a new value takes the name of a deleted secret. */
export function requireUnretired({ deps }: Call, secret: SecretRecord): void {
  const { folder } = findRetirement(deps.access.known.records, secret) ?? {};
  if (folder !== undefined) throw refuseCall("secret_retired", { name: secret.name, folder });
}

export interface LookedUpSecret {
  readonly reference: SecretReference;
  readonly secret: SecretRecord | undefined;
  /** Without a secret: the environment that has this name or ARN. */
  readonly environment?: SecretTarget;
}

export function lookUpSecret({ deps, caller }: Call, secretId: string): LookedUpSecret {
  return resourceNamed(deps, secretId, caller.principal);
}

/** The resource of an event: the secret as it is now, or its last tags and policy if it is gone. */
export function resourceOfEvent(
  view: Pick<StateView, "secret" | "record">,
  {
    name,
    arn,
    tags,
  }: { readonly name: string; readonly arn: string; readonly tags?: SecretRecord["tags"] },
): Resource {
  const secret = view.secret(name, "once");
  if (secret?.arn === arn) return { named: name, arn, secret };
  const last = lastPolicyOf(view, arn);
  return {
    named: name,
    arn,
    keptTags: tags,
    keptPolicy: last?.policy,
    keptPrincipals: last?.principals,
  };
}

/** Resolves a `SecretId` to its secret, if any, and to the resource that is authorized. */
export function resourceNamed(
  { group, identity, access }: Pick<ServiceDeps, "group" | "identity" | "access">,
  secretId: string,
  principal: Pick<Principal, "signedFor"> = {},
): LookedUpSecret & { readonly resource: Resource } {
  const addressed = addressedRegion(access.known, principal, secretId);
  const local = addressed === undefined ? secretId : arnIn(secretId, addressed, identity.region);
  const reference = parseSecretId(identity, local);
  const found = referredTo(reference, (name) => group.view.secret(name));
  const secret = found !== undefined && isVisible(found, addressed) ? found : undefined;
  const arnIfAbsent = possibleArn(identity, reference);
  const arn = secret?.arn ?? arnIfAbsent;
  const resource = { named: secretId, arn, arnIfAbsent, secret };
  const placed = secret ? undefined : definitionFor(reference, group.view, addressed);
  if (placed === undefined) return { reference, secret, resource };
  const environment = environmentOf(placed);
  return {
    reference,
    secret,
    environment,
    resource: { ...resource, arn: environment.arn, placed, keptTags: placed.tags },
  };
}

function definitionFor(
  reference: SecretReference,
  view: Pick<StateView, "secret">,
  addressed: string | undefined,
): SecretRecord | undefined {
  if (reference.kind === "elsewhere" || !reference.name.endsWith("/")) return undefined;
  const found = view.secret(definitionName(reference.name));
  if (!found || !definesEnvironment(found) || !isVisible(found, addressed)) return undefined;
  return reference.kind === "name" || reference.arn === environmentOf(found).arn
    ? found
    : undefined;
}

/** An environment's ARN has its folder's name, and the suffix of its definition's. */
export function environmentOf({ name, arn }: SecretRecord): SecretTarget {
  return { name: folderOf(name), arn: storedSecretArn(`${folderOf(arn)}-${arnSuffix(arn)}`) };
}

/** The ARN to authorize for a missing secret, so that the decision does not reveal its absence. */
function possibleArn(identity: RegionIdentity, reference: SecretReference): string {
  if (reference.kind === "arn") return reference.arn;
  // For another region's or account's ARN, only a caller allowed on `*` gets "not found".
  return reference.kind === "name" ? unmintedArn(identity, reference.name) : "*";
}

function referredTo(
  reference: SecretReference,
  secretNamed: (name: string) => SecretRecord | undefined,
): SecretRecord | undefined {
  if (reference.kind === "elsewhere") return undefined;
  const secret = secretNamed(reference.name);
  // If the name was reused, the old complete ARN still refers to the purged secret.
  if (reference.kind === "arn" && secret?.arn !== reference.arn) return undefined;
  return secret;
}
