// How replication rules change one secret's placement, and which superuser secrets go with it.
import { regionOf, arnIn, secretRegionIn } from "../../../base/arn.ts";
import { openedValue } from "../sending/packed-item.ts";
import { isEmptied } from "../../../core/secrets/commands/delete-secret.ts";
import {
  grown,
  isReplica,
  owedCopy,
  isLinkedByRule,
  type Placement,
} from "../../../core/secrets/placement.ts";
import { type SecretRecord, currentLabel } from "../../../core/secrets/secret.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { principalIn, decodeOrigin } from "../../../core/services/principal-codec.ts";
import { resourceNamed } from "../../../core/services/secrets/find-secret.ts";
import { isMet, required } from "../../../core/services/requirements.ts";
import { secretRequirements } from "../../../core/services/secrets/requirements.ts";
import { hasStoredValue } from "../../../core/secrets/owning-service.ts";
import { kindOf } from "../../../core/services/extensions.ts";
import type { RuleTarget } from "../../../core/services/authorization/replication-rules.ts";

/** Whether this region accepts writes for the secret, and it is not scheduled for deletion. */
export function isLivePrimary(secret: SecretRecord): boolean {
  return secret.deletion === undefined && !isReplica(secret);
}

/**
 * Returns the placement with the rule's replica in `region` marked for removal. Only the origin
 * removes one, because a region that took over does not know the rules that created it.
 */
export function withoutRuleReplica(
  secret: SecretRecord,
  { region, now }: RuleTarget,
): Placement | undefined {
  const { placement } = secret;
  if (placement?.byRule?.origin !== regionOf(secret.arn)) return undefined;
  if (isReplica(secret) || isEmptied(secret) || !isLinkedByRule(secret, region)) return undefined;
  const known = placement.copies.find((copy) => copy.region === region && copy.task === "copy");
  if (known === undefined) return undefined;
  const copies = placement.copies.map((copy) =>
    copy === known ? owedCopy(copy, "remove", now) : copy,
  );
  return grown(placement, now, copies);
}

// A rotation may log in with a superuser secret, named by `masterarn` in the rotated secret's
// value.

type Call = Pick<OperationCall, "deps" | "keyring">;

/** Undefined if the secret has no rotation, names no superuser, or names one that is not here. */
export function superuserOf(call: Call, secret: SecretRecord): SecretRecord | undefined {
  if (secret.rotation === undefined && hasStoredValue(secret)) return undefined;
  const named = masterArnOf(call, secret);
  if (named === undefined) return undefined;
  // Resolve it as the rotation does: an ARN of any region refers to the local secret.
  const { region } = call.deps.identity;
  const local = arnIn(named, secretRegionIn(named) ?? region, region);
  return resourceNamed(call.deps, local).secret;
}

/**
 * Returns the chain of superuser secrets to replicate with `secret`. Each is included only if the
 * principal that configured the rotation may read it: naming a secret must not be enough to send it
 * to another region.
 */
export function dependenciesOf(call: Call, secret: SecretRecord): readonly string[] {
  const names: string[] = [];
  for (let user = secret; names.length < maxChain;) {
    const superuser = superuserOf(call, user);
    if (superuser === undefined || names.includes(superuser.name)) break;
    if (!mayRead(call, user, superuser)) break;
    names.push(superuser.name);
    user = superuser;
  }
  return names;
}

const maxChain = 8;

/** The encoded principal that a secret's superuser secret is read as. */
export function superuserReader(deps: Call["deps"], user: SecretRecord): Uint8Array | undefined {
  return (
    kindOf(deps.extensions.secretKinds, user)?.superuserReader(user) ?? user.rotation?.principal
  );
}

function mayRead({ deps }: Call, user: SecretRecord, secret: SecretRecord): boolean {
  const stored = superuserReader(deps, user);
  const principal = stored && principalIn(stored);
  if (stored === undefined || principal === undefined) return false;
  const reader = { deps, caller: { principal, ...decodeOrigin(stored) } };
  return isMet(
    reader,
    required(secretRequirements, reader, "GetSecretValue", { secretId: secret.arn }),
  );
}

function masterArnOf({ deps, keyring }: Call, { name, arn, labels }: SecretRecord) {
  const versionId = labels.get(currentLabel);
  if (versionId === undefined) return undefined;
  const sealed = deps.group.view.sealedValue(name, versionId, "once");
  const opened = sealed && openedValue({ services: deps, keyring }, { arn, versionId }, sealed);
  if (opened === undefined) return undefined;
  const value = Buffer.from(opened.buffer, opened.byteOffset, opened.length);
  try {
    // Search the bytes first: a string cannot be wiped, and most values have no `masterarn`.
    return value.includes("masterarn") ? masterArnIn(value.toString()) : undefined;
  } finally {
    value.fill(0);
  }
}

function masterArnIn(json: string): string | undefined {
  try {
    const { masterarn } = JSON.parse(json) as { readonly masterarn?: unknown };
    return typeof masterarn === "string" ? masterarn : undefined;
  } catch {
    // Not a JSON object: the rotation reports that itself.
    return undefined;
  }
}
