// Commits an authorized change to principals, groups, policies, credentials or providers.
import { administratorReplaced } from "../authorization/known-principals.ts";
import { type PlannedRecords } from "../change-records.ts";
import { requireDecidesHere } from "../regions/identity-home.ts";
import type { AuthorizedCall, OperationCall } from "../operation-call.ts";
import { changeNoted } from "../regions/access-changes.ts";
import { boundaryOfCaller, callerId } from "./delegation.ts";
import type { ChangeSetting } from "./plan-entities.ts";
import { recordRevocations } from "./revocations.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

type Plan<Reply> = (records: PlannedRecords, setting: ChangeSetting) => Reply;

/** Throws `identities_elsewhere`, and whatever `plan` throws. */
export function changeAccess<Reply>(call: AuthorizedCall, plan: Plan<Reply>): Promise<Reply> {
  return changeShared(call, (records, setting) => {
    if (isByNewAdministrator(call, records)) noteReplacedAdministrator(records, setting);
    return plan(records, setting);
  });
}

/** For a change that a caller who is no administrator can make, such as a grant. */
export function changeShared<Reply>(call: OperationCall, plan: Plan<Reply>): Promise<Reply> {
  const { clock, entropy, identity, group } = call.deps;
  const setting = { account: identity.account, now: clock.now(), entropy };
  return changeNoted(call, (records) => {
    requireDecidesHere(records, identity.region);
    const reply = plan(records, setting);
    recordRevocations(records, group.view, setting.now);
    return reply;
  });
}

/** Whether a user or role without a permissions boundary is granting access to others. */
function isByNewAdministrator(call: AuthorizedCall, records: PlannedRecords): boolean {
  const { grantsAccessTo = callerId(call) } = call.subject;
  const isOther =
    grantsAccessTo !== callerId(call) && call.caller.principal.kind !== "administrator";
  return isOther && boundaryOfCaller(call, records) === undefined;
}

/** Records that the region has another administrator, which revokes the bootstrap credentials. */
function noteReplacedAdministrator(records: PlannedRecords, { now: at }: ChangeSetting): void {
  if (records.get(recordTables.firstStart, administratorReplaced) !== undefined) return;
  records.put(recordTables.firstStart, administratorReplaced, { at });
}
