// Whether a principal of another region may replace a secret here with a replica. It may if it
// could do the same directly: delete that secret without recovery, and create another of its name.
import type { Principal } from "../../access/principal.ts";
import { unmintedArn } from "../../base/arn.ts";
import { utf8 } from "../../base/bytes.ts";
import type { StateView } from "../../machine/state-view.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { Asker, Authorize } from "../../services/authorization/authorization.ts";
import { decodeOrigin, principalIn } from "../../services/principal-codec.ts";
import { identityHome } from "../identity-standing.ts";

export interface OverwriteDeps {
  readonly view: StateView;
  readonly authorize: Authorize;
  readonly region: string;
  readonly account: string;
  /** The region that sent the replica. */
  readonly from: string;
}

/** `requester`: the encoded principal; absent from a release that does not send it. */
export function mayReplace(
  deps: OverwriteDeps,
  secret: SecretRecord,
  requester: string | undefined,
): boolean {
  const { authorize, region, account } = deps;
  const encoded = utf8(requester ?? "");
  const principal = requester === undefined ? administratorOf(account) : principalIn(encoded);
  if (principal === undefined || !isKnownHere(deps, principal)) return false;
  const { name, arn } = secret;
  const asker: Asker = { principal, ...decodeOrigin(encoded), isUntold: true };
  const deleting = { ...asker, asked: { forceDeleteWithoutRecovery: true } };
  const creating = { ...asker, asked: { name } };
  const successor = {
    named: name,
    arn: unmintedArn({ region, account }, name),
    isNew: true as const,
  };
  const denial =
    authorize(deleting, "secretsmanager:DeleteSecret", { named: name, arn, secret }) ??
    authorize(creating, "secretsmanager:CreateSecret", successor);
  return denial === undefined;
}

/**
 * Users and roles are the same principals only where identities are shared. The administrator of a
 * peered region is trusted with replication, and the secret's policy still applies to it.
 */
function isKnownHere({ view, from }: OverwriteDeps, { kind }: Principal): boolean {
  return kind === "administrator" || identityHome(view)?.regions.includes(from) === true;
}

function administratorOf(account: string): Principal {
  return { arn: `arn:aws:iam::${account}:user/administrator`, account, kind: "administrator" };
}
