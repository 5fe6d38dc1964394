import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { readRecord } from "../../../src/core/storage/codecs/record-table.ts";
import { assertRefused, callerOf, serviceNode } from "./service-node.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";

const { group: groups } = recordTables;

async function callOnNode() {
  const { parts, clock, group } = await serviceNode();
  return { view: group.view, call: { deps: parts, caller: callerOf(clock) } };
}

const admins = {
  name: "admins",
  arn: "arn",
  createdAt: 2 ** 40,
  policies: [],
  attachedPolicies: [],
  memberCount: 0,
};

describe("changeRecords", () => {
  it("writes what the plan wrote, and the plan reads it", async () => {
    const { view, call } = await callOnNode();

    const name = await changeRecords(call, (records) => {
      records.put(groups, "admins", admins);
      return records.get(groups, "admins")?.name;
    });

    assert.equal(name, "admins");
    assert.deepEqual(readRecord(view, groups, "admins"), admins);
    await changeRecords(call, (records) => {
      records.remove(groups, "admins");
    });
    assert.equal(readRecord(view, groups, "admins"), undefined);
  });

  it("plans again when another was faster, so that neither change is lost", async () => {
    const { view, call } = await callOnNode();
    await changeRecords(call, (records) => {
      records.put(groups, "admins", { ...admins, createdAt: 0 });
    });
    const addOne = (): Promise<void> =>
      changeRecords(call, (records) => {
        const found = records.get(groups, "admins") ?? admins;
        records.put(groups, "admins", { ...found, createdAt: found.createdAt + 1 });
      });

    await Promise.all(Array.from({ length: 8 }, addOne));

    assert.equal(readRecord(view, groups, "admins")?.createdAt, 8);
  });

  it("gives up on a record that changes every time", async () => {
    const { call } = await callOnNode();
    let other: Promise<void> | undefined;

    const changed = changeRecords(call, (records) => {
      records.get(groups, "admins");
      records.put(groups, "readers", admins);
      other = call.deps.group
        .propose(
          {
            kind: "change_records",
            expected: [],
            writes: [{ table: "group", id: "admins", content: new Uint8Array() }],
          },
          call.caller,
        )
        .then(() => undefined);
    });

    await assertRefused(changed, "records_changed");
    await other;
  });
});
