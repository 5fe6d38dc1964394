// A principal of another region may overwrite a local secret with a replica only if it could do the
// same directly: delete the secret without recovery, and create another with that name.
import type { Principal } from "../../../core/access/principal.ts";
import { utf8 } from "../../../base/bytes.ts";
import type { StateView } from "../../../core/machine/state-view.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { decodeOrigin, principalIn } from "../../../core/services/principal-codec.ts";
import { isMet, required } from "../../../core/services/requirements.ts";
import { secretRequirements } from "../../../core/services/secrets/requirements.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { isParticipant } from "../peer-gaps.ts";

export interface OverwriteDeps {
  readonly view: StateView;
  readonly services: ServiceDeps;
  readonly region: string;
  readonly account: string;
  /** The region that sent the replica. */
  readonly from: string;
}

/**
 * `requester` is the encoded principal. A request that 0.1.0 stored names none, so the
 * administrator is assumed.
 */
export function mayReplace(
  deps: OverwriteDeps,
  secret: SecretRecord,
  requester: string | undefined,
): boolean {
  const { services, account } = deps;
  const encoded = utf8(requester ?? "");
  const principal = requester === undefined ? administratorOf(account) : principalIn(encoded);
  if (principal === undefined || !isKnownHere(deps, principal)) return false;
  const call = { deps: services, caller: { principal, ...decodeOrigin(encoded) } };
  const deletion = { secretId: secret.arn, forceDeleteWithoutRecovery: true };
  return (
    isMet(call, required(secretRequirements, call, "DeleteSecret", deletion)) &&
    isMet(call, required(secretRequirements, call, "CreateSecret", { name: secret.name }))
  );
}

/**
 * Users and roles are the same principals only where identities are shared. The administrator of a
 * peered region is trusted with replication, and the secret's policy still applies to it.
 */
function isKnownHere({ view, from }: OverwriteDeps, { kind }: Principal): boolean {
  return kind === "administrator" || isParticipant(view, from);
}

function administratorOf(account: string): Principal {
  return { arn: `arn:aws:iam::${account}:user/administrator`, account, kind: "administrator" };
}
