// A theft of the keys of a node in memory, and the leader's job that records what was stolen.
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { keyReplacementId } from "../../../src/core/services/regions/revocation-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import {
  pendingRecordId,
  startRecordingStolenValues,
} from "../../../src/features/incidents/record-stolen-values.ts";
import { callOn } from "../../core/services/access/known-user.ts";
import { callerOf, type ServiceNode } from "../../core/services/service-node.ts";
import { SetTimers } from "../../support/set-timers.ts";

/** Every value that the node has now counts as stolen, and no later one does. */
export async function noteTheft(node: ServiceNode): Promise<void> {
  node.clock.advance(1_000);
  await changeRecords(callOn(node), (records) => {
    const theft = { at: node.clock.now(), formerAuditKeys: [] };
    records.put(recordTables.keyReplacement, keyReplacementId, theft);
  });
  node.clock.advance(1_000);
}

export async function recordStolenValues(node: ServiceNode): Promise<void> {
  const timers = new SetTimers();
  const fatal: unknown[] = [];
  const job = startRecordingStolenValues({
    services: node.parts,
    caller: () => callerOf(node.clock),
    later: timers.later,
    onJobError: (error) => fatal.push(error),
  });
  await timers.run(0);
  while (job.status.lastSuccessAt === undefined && fatal.length === 0) await nextTurn();
  await job.close();
  assert.deepEqual(fatal, []);
  assert.equal(pendingRecordId(node.group.view), undefined);
}
