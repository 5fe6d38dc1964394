// Stores a key's state in one region alone, as a follower on release 0.8.0 or earlier could.
import assert from "node:assert/strict";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { needKey, putKey } from "../../../src/core/services/keys/change-key.ts";
import { keySearch } from "../../../src/core/services/keys/find-key.ts";
import { callOn } from "../../core/services/access/known-user.ts";
import type { FleetInProcess } from "./fleet-in-process.ts";

export async function storeLocalState(
  fleet: FleetInProcess,
  region: string,
  keyId: string,
  state: "Enabled" | "Disabled",
): Promise<void> {
  const { parts } = fleet.region(region);
  await changeRecords(callOn({ parts, clock: fleet.clock }), (records) => {
    const key = needKey({ ...keySearch(parts), records }, keyId);
    assert.notEqual(key.state, state);
    putKey(records, { ...key, state }, parts.group.stateTime());
  });
}
