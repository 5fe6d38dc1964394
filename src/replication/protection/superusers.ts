// The superuser secret that a rotation reads, which its secret's `masterarn` names.
import { arnIn, secretRegionIn } from "../../base/arn.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { currentLabel } from "../../secrets/secret.ts";
import type { OperationCall } from "../../services/operation-call.ts";
import { principalIn } from "../../services/principal-codec.ts";
import { resourceNamed } from "../../services/secrets/find-secret.ts";
import { openedValue } from "../sending/packed-item.ts";

type Call = Pick<OperationCall, "parts" | "keyring">;

/** Nothing for a secret that is not rotated, names no superuser, or names one that is not here. */
export function superuserOf(call: Call, secret: SecretRecord): SecretRecord | undefined {
  if (secret.rotation === undefined) return undefined;
  const named = masterArnOf(call, secret);
  if (named === undefined) return undefined;
  // As the rotation reads it: an ARN of any region means the secret here.
  const { region } = call.parts.identity;
  const local = arnIn(named, secretRegionIn(named) ?? region, region);
  return resourceNamed(call.parts, local).secret;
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

function mayRead({ parts }: Call, { rotation }: SecretRecord, secret: SecretRecord): boolean {
  const principal = rotation && principalIn(rotation.principal);
  if (principal === undefined) return false;
  const resource = { named: secret.arn, arn: secret.arn, secret };
  const asker = { principal, isUntold: true } as const;
  return parts.authorize(asker, "secretsmanager:GetSecretValue", resource) === undefined;
}

function masterArnOf({ parts, keyring }: Call, { name, arn, labels }: SecretRecord) {
  const versionId = labels.get(currentLabel);
  if (versionId === undefined) return undefined;
  const sealed = parts.group.view.sealedValue(name, versionId, "once");
  const opened = sealed && openedValue({ services: parts, keyring }, { arn, versionId }, sealed);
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
