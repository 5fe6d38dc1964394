// Users as the region's records know them, made without a wire between.
import type { Principal } from "../../../../src/core/access/principal.ts";
import { systemEntropy } from "../../../../src/base/entropy.ts";
import { mintToken } from "../../../../src/core/crypto/credential-text.ts";
import type { AccessTag, PrincipalRecord } from "../../../../src/generated/record-types.ts";
import { changeRecords } from "../../../../src/core/services/change-records.ts";
import {
  addToken,
  addPrincipal,
  withOwnPolicy,
} from "../../../../src/core/services/access/plan-entities.ts";
import { policyText } from "../../access/example-policy.ts";
import { callerOf, type ServiceNode } from "../service-node.ts";
import { needPrincipal } from "../../../../src/core/services/entity-names.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

export interface KnownUser {
  readonly principal: Principal;
  /** What it signs in with. */
  readonly token: string;
}

export interface UserChoices {
  readonly tags?: readonly AccessTag[];
  /** Statements of a policy of its own. */
  readonly statements?: readonly object[];
}

/** What has records, whatever else it can do. */
export type NodeOfUsers = Pick<ServiceNode, "parts" | "clock">;

export async function addUser(
  node: NodeOfUsers,
  name: string,
  { tags = [], statements = [] }: UserChoices = {},
): Promise<KnownUser> {
  const { token, id, secretSha256 } = mintToken(systemEntropy);
  const now = node.clock.now();
  const account = node.parts.identity.account;
  const { arn, uniqueId } = await changeRecords(callOn(node), (records) => {
    const setting = { account, now, entropy: systemEntropy };
    let user = addPrincipal(records, { kind: "user", name, tags }, setting);
    if (statements.length > 0) {
      user = withOwnPolicy(user, { name: "own", document: policyText(...statements) });
    }
    const principal = `user/${name}`;
    records.put(recordTables.principal, principal, user);
    return addToken(records, { id, secretSha256, principal, createdAt: now, description: "" });
  });
  return { principal: { arn, account, kind: "user", userId: uniqueId, credential: id }, token };
}

/** Writes another record of the principal, such as a disabled one. */
export async function changeUser(
  node: NodeOfUsers,
  name: string,
  change: (before: PrincipalRecord) => PrincipalRecord,
): Promise<void> {
  const id = `user/${name}`;
  await changeRecords(callOn(node), (records) => {
    records.put(recordTables.principal, id, change(needPrincipal(records, id)));
  });
}

export function callOn({ parts, clock }: NodeOfUsers) {
  return { deps: parts, caller: callerOf(clock) };
}
