// Roles as the region's records know them, and sessions of theirs, made without a wire between.
import {
  type Principal,
  sessionCaller,
  type Session,
} from "../../../../src/core/access/principal.ts";
import { systemEntropy } from "../../../../src/base/entropy.ts";
import { epochMs } from "../../../../src/base/ids.ts";
import type { PrincipalRecord } from "../../../../src/generated/record-types.ts";
import { changeRecords } from "../../../../src/core/services/change-records.ts";
import { readRecord } from "../../../../src/core/storage/codecs/record-table.ts";
import { addPrincipal, withOwnPolicy } from "../../../../src/core/services/access/plan-entities.ts";
import { policyText } from "../../access/example-policy.ts";
import type { ServiceNode } from "../service-node.ts";
import { callOn, type UserChoices } from "./known-user.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

export async function addRole(
  node: ServiceNode,
  name: string,
  { tags = [], statements = [] }: UserChoices = {},
): Promise<PrincipalRecord> {
  const { account } = node.parts.identity;
  return changeRecords(callOn(node), (records) => {
    const setting = { account, now: node.clock.now(), entropy: systemEntropy };
    const made = addPrincipal(records, { kind: "role", name, tags }, setting);
    const document = policyText(...statements);
    const role = statements.length > 0 ? withOwnPolicy(made, { name: "own", document }) : made;
    records.put(recordTables.principal, `role/${name}`, role);
    return role;
  });
}

/** Somebody who acts as the role for an hour from now. */
export function actingAs(
  { parts, clock }: ServiceNode,
  name: string,
  changes: Partial<Session> = {},
): Principal {
  const { account } = parts.identity;
  const id = `role/${name}`;
  const record = readRecord(parts.group.view, recordTables.principal, id);
  const { uniqueId = "", sessionsEnded = 0 } = record ?? {};
  const issuedAt = clock.now();
  const session: Session = {
    name: "ci",
    role: { id, uniqueId, sessionsEnded },
    issuedAt,
    expiresAt: epochMs(issuedAt + 3_600_000),
    ...changes,
  };
  const caller = sessionCaller(account, session);
  return { ...caller, account, kind: "session", credential: "ASIAAAAAAAAAAAAAAAAA", session };
}
