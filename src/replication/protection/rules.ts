// What a protection rule means for one secret's placement.
import { regionOf, arnIn, secretRegionIn } from "../../base/arn.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { openedValue } from "../sending/packed-item.ts";
import { isEmptied } from "../../secrets/commands/delete-secret.ts";
import {
  firstPlacement,
  grown,
  isReplica,
  owedCopy,
  isLinkedByRule,
  type Placement,
} from "../../secrets/placement.ts";
import { type SecretRecord, currentLabel } from "../../secrets/secret.ts";
import type { OperationCall } from "../../services/operation-call.ts";
import { principalIn, decodeOrigin } from "../../services/principal-codec.ts";
import { resourceNamed } from "../../services/secrets/find-secret.ts";
import { isMet, required } from "../../services/requirements.ts";
import { secretRequirements } from "../../services/secrets/requirements.ts";

/** Whether this region accepts writes for the secret, and it is not scheduled for deletion. */
export function isLivePrimary(secret: SecretRecord): boolean {
  return secret.deletion === undefined && !isReplica(secret);
}

export interface RuleTarget {
  readonly region: string;
  readonly keyring: Keyring;
  readonly now: EpochMs;
}

/**
 * The placement with a rule's replica in `region`. Nothing if it has a replica there, or if an
 * explicit one is still being removed: that one may be under another key.
 */
export function withRuleReplica(
  secret: SecretRecord,
  { region, keyring, now }: RuleTarget,
): Placement | undefined {
  // A secret that is scheduled for deletion can still be restored, so it is protected too.
  if (isReplica(secret) || isEmptied(secret)) return undefined;
  const { arn } = secret;
  const placement = secret.placement ?? {
    ...firstPlacement(arn),
    family: keyring.familyOf(arn, 1),
  };
  const known = placement.copies.find((copy) => copy.region === region);
  if (known !== undefined && !(known.task === "remove" && isLinkedByRule(secret, region))) {
    return undefined;
  }
  const copies = [
    ...placement.copies.filter((copy) => copy !== known),
    owedCopy({ region, kmsKeyId: undefined }, "copy", now),
  ];
  return grown(linkedByRule(secret, placement, region), now, copies);
}

function linkedByRule(secret: SecretRecord, placement: Placement, region: string): Placement {
  if (isLinkedByRule(secret, region)) return placement;
  const here = regionOf(secret.arn);
  const { origin = here, regions = [] } = placement.protection ?? {};
  // The origin never holds a secret by a rule. This region's decisions apply to it from now on.
  const protection = { origin: origin === region ? here : origin, regions: [...regions, region] };
  return { ...placement, protection };
}

/**
 * The placement without its rule's replica in `region`. Only the origin removes one: a region that
 * took over does not know the rules that made it.
 */
export function withoutRuleReplica(
  secret: SecretRecord,
  { region, now }: RuleTarget,
): Placement | undefined {
  const { placement } = secret;
  if (placement?.protection?.origin !== regionOf(secret.arn)) return undefined;
  if (isReplica(secret) || isEmptied(secret) || !isLinkedByRule(secret, region)) return undefined;
  const known = placement.copies.find((copy) => copy.region === region && copy.task === "copy");
  if (known === undefined) return undefined;
  const copies = placement.copies.map((copy) =>
    copy === known ? owedCopy(copy, "remove", now) : copy,
  );
  return grown(placement, now, copies);
}

// The superuser secret that a rotation reads, which its secret's `masterarn` names.

type Call = Pick<OperationCall, "deps" | "keyring">;

/** Nothing for a secret that is not rotated, names no superuser, or names one that is not here. */
export function superuserOf(call: Call, secret: SecretRecord): SecretRecord | undefined {
  if (secret.rotation === undefined) return undefined;
  const named = masterArnOf(call, secret);
  if (named === undefined) return undefined;
  // As the rotation reads it: an ARN of any region means the secret here.
  const { region } = call.deps.identity;
  const local = arnIn(named, secretRegionIn(named) ?? region, region);
  return resourceNamed(call.deps, local).secret;
}

/**
 * The superusers that go wherever `secret` goes, theirs included. Each only if the principal who
 * configured the rotation may read it: naming a secret must not be enough to send it elsewhere.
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

function mayRead({ deps }: Call, { rotation }: SecretRecord, secret: SecretRecord): boolean {
  const principal = rotation && principalIn(rotation.principal);
  if (rotation === undefined || principal === undefined) return false;
  const reader = { deps, caller: { principal, ...decodeOrigin(rotation.principal) } };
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
    // Most values name none, and never become a string that cannot be wiped.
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
