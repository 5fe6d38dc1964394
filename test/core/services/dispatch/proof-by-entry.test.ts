import { beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import type { Term } from "../../../../src/base/ids.ts";
import type { RaftGroup } from "../../../../src/core/consensus/raft-group.ts";
import type { Command } from "../../../../src/core/machine/command.ts";
import { provenByEntry } from "../../../../src/core/services/dispatch/group-in-call.ts";
import { SetClock } from "../../../support/set-clock.ts";
import { SoloRaftGroup } from "../../../support/solo-raft-group.ts";
import { assertRefused } from "../service-node.ts";

const wait = { deadlineMs: 1_000 };
const command: Command = { kind: "note_accesses", day: 0, reads: [] };

describe("provenByEntry", () => {
  let solo: SoloRaftGroup;
  /** What was asked of the group: a proof now, none before later, or an entry of one term. */
  let asked: (string | Term | undefined)[];
  let group: RaftGroup;

  beforeEach(() => {
    solo = new SoloRaftGroup(new SetClock());
    asked = [];
    group = {
      view: solo.view,
      stateTime: () => solo.stateTime(),
      leadership: () => solo.leadership(),
      forward: (request) => solo.forward(request),
      onApplied: (listener) => solo.onApplied(listener),
      readBarrier: ({ isProvenLater }) => {
        asked.push(isProvenLater === true ? "later" : "now");
        return solo.readBarrier();
      },
      propose: (proposed, { inTerm }) => {
        asked.push(inTerm);
        return solo.propose(proposed);
      },
    };
  });

  it("asks no quorum but for the entry", async () => {
    solo.lead(3);

    await provenByEntry(group, wait, async (inCall) => {
      await inCall.readBarrier(wait);
      await inCall.propose(command, wait);
    });

    assert.deepEqual(asked, ["later", 3]);
  });

  it("proves afterwards what was answered from the state alone", async () => {
    const reply = await provenByEntry(group, wait, (inCall) => inCall.readBarrier(wait));

    assert.equal(reply, 0);
    assert.deepEqual(asked, ["later", "now"]);
  });

  it("proves a refusal, too", async () => {
    const refused = provenByEntry(group, wait, async (inCall) => {
      await inCall.readBarrier(wait);
      throw refuseCall("secret_not_found", {});
    });

    await assertRefused(refused, "secret_not_found");
    assert.deepEqual(asked, ["later", "now"]);
  });

  it("answers nothing that was read under an earlier lead", async () => {
    const outcomes = [
      async () => undefined,
      () => Promise.reject(refuseCall("secret_not_found", {})),
    ];
    for (const outcome of outcomes) {
      solo.lead(1);
      const late = provenByEntry<undefined>(group, wait, async (inCall) => {
        await inCall.readBarrier(wait);
        solo.lead(3);
        return outcome();
      });

      await assertRefused(late, "no_leader");
    }
  });

  it("lets no later read vouch for an earlier one", async () => {
    solo.lead(1);
    const late = provenByEntry(group, wait, async (inCall) => {
      await inCall.readBarrier(wait);
      solo.lead(3);
      await inCall.readBarrier(wait);
      await inCall.propose(command, wait);
    });
    await late;

    assert.deepEqual(asked, ["later", "later", 1]);
  });

  it("proves nothing where nothing was read", async () => {
    const refused = provenByEntry(group, wait, (inCall) => {
      solo.follow();
      return inCall.readBarrier(wait);
    });

    await assertRefused(refused, "no_leader");
    assert.deepEqual(asked, ["now"]);
  });

  it("does not say that nothing was changed when half of it is done", async () => {
    const refused = provenByEntry(group, wait, async (inCall) => {
      await inCall.propose(command, wait);
      solo.follow();
      await inCall.propose(command, wait);
    });

    await assertRefused(refused, "outcome_unknown");
  });

  for (const code of [
    "low_space",
    "node_locked",
    "records_changed",
    "upgrade_under_way",
  ] as const) {
    it(`does not say so with ${code} either`, async () => {
      const refused = provenByEntry(group, wait, async (inCall) => {
        await inCall.propose(command, wait);
        throw refuseCall(code, {});
      });

      await assertRefused(refused, "outcome_unknown");
    });
  }

  it("proves at once what is read after something was proposed, and on a follower", async () => {
    await provenByEntry(group, wait, async (inCall) => {
      await inCall.propose(command, wait);
      await inCall.readBarrier(wait);
    });
    solo.follow(() => assert.fail("nothing is handed over"));
    await provenByEntry(group, wait, (inCall) => inCall.readBarrier(wait));

    assert.deepEqual(asked, [undefined, "now", "now"]);
  });
});
