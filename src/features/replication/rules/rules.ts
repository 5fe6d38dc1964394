// How replication rules change one secret's placement, and which superuser secrets go with it.
import { regionOf } from "../../../base/arn.ts";
import { isEmptied } from "../../../core/secrets/commands/delete-secret.ts";
import {
  grown,
  isReplica,
  owedCopy,
  isLinkedByRule,
  type Placement,
} from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { mayReadSuperuser, superuserOf } from "../../../core/services/secrets/superusers.ts";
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

/**
 * Returns the chain of superuser secrets to replicate with `secret`. Each is included only if the
 * principal that configured the rotation may read it: naming a secret must not be enough to send it
 * to another region.
 */
export function dependenciesOf(
  call: Pick<OperationCall, "deps" | "keyring">,
  secret: SecretRecord,
): readonly string[] {
  const names: string[] = [];
  for (let user = secret; names.length < maxChain;) {
    const superuser = superuserOf(call, user);
    if (superuser === undefined || names.includes(superuser.name)) break;
    if (!mayReadSuperuser(call.deps, user, superuser)) break;
    names.push(superuser.name);
    user = superuser;
  }
  return names;
}

const maxChain = 8;
