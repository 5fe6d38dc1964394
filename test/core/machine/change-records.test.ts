import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { utf8 } from "../../../src/base/bytes.ts";
import { epochMs } from "../../../src/base/ids.ts";
import { applyCommand } from "../../../src/core/machine/apply.ts";
import type { ChangeRecords } from "../../../src/core/machine/change-records.ts";
import type { CommandOutcome } from "../../../src/core/machine/command.ts";
import { MemoryState } from "../../support/memory-state.ts";

const admins = { table: "group", id: "admins" };
const readers = { table: "group", id: "readers" };

function change(
  state: MemoryState,
  expected: ChangeRecords["expected"],
  writes: ChangeRecords["writes"],
): CommandOutcome {
  const command = { kind: "change_records", expected, writes } as const;
  const { changes, outcome } = applyCommand(state, { at: epochMs(1), command });
  state.absorb(changes);
  return outcome;
}

describe("change_records", () => {
  it("writes all records of a change under one new revision", () => {
    const state = new MemoryState();
    const content = utf8("one");

    const outcome = change(
      state,
      [{ ...admins, revision: 0 }],
      [
        { ...admins, content },
        { ...readers, content },
      ],
    );

    assert.deepEqual(outcome, { ok: true, state: undefined, reply: { revision: 1 } });
    assert.deepEqual(state.record(admins), { revision: 1, content });
    assert.deepEqual(state.record(readers), { revision: 1, content });
  });

  it("writes nothing when one record it rests on is another by now", () => {
    const state = new MemoryState();
    change(state, [], [{ ...admins, content: utf8("one") }]);
    change(state, [], [{ ...admins, content: utf8("two") }]);

    for (const revision of [0, 1, 3]) {
      const expected = [
        { ...admins, revision },
        { ...readers, revision: 0 },
      ];
      const outcome = change(state, expected, [{ ...readers, content: utf8("late") }]);
      assert.equal(outcome.ok ? "ok" : outcome.refusal.code, "records_changed");
    }
    assert.equal(state.record(readers), undefined);
  });

  it("never gives a revision twice, so that a record made anew is another", () => {
    const state = new MemoryState();
    change(state, [], [{ ...admins, content: utf8("one") }]);
    change(state, [], [{ ...admins, content: undefined }]);
    assert.equal(state.record(admins), undefined);
    change(state, [], [{ ...admins, content: utf8("one") }]);

    const outcome = change(
      state,
      [{ ...admins, revision: 1 }],
      [{ ...admins, content: utf8("x") }],
    );

    assert.ok(!outcome.ok);
  });
});
