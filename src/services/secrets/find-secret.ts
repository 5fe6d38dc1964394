// From what a caller wrote as `SecretId` to the secret it means: name checked, principal allowed,
// and only then told whether it exists.
import type { Principal } from "../../access/principal.ts";
import {
  arnIn,
  parseSecretId,
  unmintedArn,
  type RegionIdentity,
  type SecretReference,
} from "../../base/arn.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { isReplica } from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { requireAllowed, type OperationCall } from "../operation-call.ts";
import type { Resource } from "../authorization/authorization.ts";
import type { ServiceDeps } from "../deps.ts";
import { operationKind, type OperationName } from "../../contract/operations.ts";
import { addressedRegion } from "../authorization/evaluation.ts";
import { requireMayWrite } from "./ownership.ts";
import { isVisible } from "../stand-in.ts";

/** AWS's validator takes `!` too, which managed secrets have in their names. */
const allowedName = /^[A-Za-z0-9/_+=.@!-]+$/;

/** Throws `invalid_name`. */
export function requireAllowedName(name: string): void {
  if (!allowedName.test(name)) throw refuseCall("invalid_name", {});
}

/** The same for a `SecretId`: AWS checks the characters of one that is no ARN. */
export function requireAllowedSecretId(secretId: string): void {
  if (!secretId.startsWith("arn:")) requireAllowedName(secretId);
}

/**
 * Finds the secret behind a read barrier. Throws `invalid_name`, `access_denied`, and
 * `secret_not_found` last: who may not ask is not told what exists.
 */
export async function findSecret(
  call: OperationCall,
  action: OperationName,
  secretId: string,
): Promise<SecretRecord> {
  requireAllowedSecretId(secretId);
  await call.deps.group.readBarrier(call.caller);
  return findBehindBarrier(call, action, secretId);
}

/** The same, of whoever has waited for the read barrier already. */
export function findBehindBarrier(
  call: OperationCall,
  action: OperationName,
  secretId: string,
): SecretRecord {
  const { secret } = lookUpBehindBarrier(call, action, secretId);
  if (secret === undefined) throw refuseCall("secret_not_found", {});
  return secret;
}

/** The same, for what is not done to a secret marked for deletion. Throws `secret_deleted` too. */
export async function findLiveSecret(
  call: OperationCall,
  action: OperationName,
  secretId: string,
): Promise<SecretRecord> {
  const secret = await findSecret(call, action, secretId);
  if (secret.deletion !== undefined) throw refuseCall("secret_deleted", {});
  return secret;
}

/**
 * The same, for what is done only where the secret is decided about. Throws `replica_read_only`
 * too, before anything else of the request is looked at.
 */
export async function findOwnSecret(
  call: OperationCall,
  action: OperationName,
  secretId: string,
): Promise<SecretRecord> {
  const secret = await findLiveSecret(call, action, secretId);
  if (isReplica(secret)) throw refuseCall("replica_read_only", {});
  return secret;
}

export interface LookedUpSecret {
  readonly reference: SecretReference;
  readonly secret: SecretRecord | undefined;
}

/** The same, for the one operation that may go on without a secret. */
export async function lookUpSecret(
  call: OperationCall,
  action: OperationName,
  secretId: string,
): Promise<LookedUpSecret> {
  requireAllowedSecretId(secretId);
  await call.deps.group.readBarrier(call.caller);
  return lookUpBehindBarrier(call, action, secretId);
}

/** The same, behind a read barrier. Throws `secret_managed` for a write that is its service's. */
export function lookUpBehindBarrier(
  call: OperationCall,
  action: OperationName,
  secretId: string,
): LookedUpSecret {
  requireAllowedSecretId(secretId);
  const { resource, reference, secret } = resourceNamed(call.deps, secretId, call.caller.principal);
  requireAllowed(call, action, resource);
  if (secret !== undefined && operationKind(action) === "write") {
    requireMayWrite(call, action, secret);
  }
  return { reference, secret };
}

/** What a decision is about when a caller names a secret so. */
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
  const arn = secret?.arn ?? possibleArn(identity, reference);
  return { reference, secret, resource: { named: secretId, arn, secret } };
}

/** What a decision rests on where there is nothing: who may ask must not be told by it. */
function possibleArn(identity: RegionIdentity, reference: SecretReference): string {
  if (reference.kind === "arn") return reference.arn;
  // What is elsewhere is nothing here: only who may do it to everything is told so.
  return reference.kind === "name" ? unmintedArn(identity, reference.name) : "*";
}

function referredTo(
  reference: SecretReference,
  secretNamed: (name: string) => SecretRecord | undefined,
): SecretRecord | undefined {
  if (reference.kind === "elsewhere") return undefined;
  const secret = secretNamed(reference.name);
  // A complete ARN of a secret that was made anew under its name means the one that is gone.
  if (reference.kind === "arn" && secret?.arn !== reference.arn) return undefined;
  return secret;
}
