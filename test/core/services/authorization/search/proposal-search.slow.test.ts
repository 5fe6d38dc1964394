// The search of proposals passes, and reaches each rule.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { seekProposalFaults } from "./seek-proposal-faults.ts";

const cases = {
  propose: ["allowed", "may not describe", "proposer's Deny", "proposer's source"],
  approve: [
    ...["allowed", "may not write", "own proposal", "same person", "would not resolve"],
    ...["proposer's Deny", "proposer's source", "proposer is blocked", "review is denied"],
    ...["approver's Deny", "approver's source"],
    ...["outdated", "expired", "applied", "rejected", "withdrawn"],
  ],
  reject: ["allowed", "may not write"],
  withdraw: ["allowed", "another's"],
  view: ["allowed", "may not describe"],
  applied: ["create", "update", "restore", "delete", "definition", "same value"],
  note: ["mark", "key", "source", "reference"],
};

describe("proposals under random calls", () => {
  it("reveal nothing, pass no Deny, need two persons, and apply what was reviewed", async () => {
    const counts = await seekProposalFaults({ seed: 1, cases: 4_200 });

    const wanted = Object.entries(cases).flatMap(([call, all]) =>
      all.map((each) => `${call}: ${each}`),
    );
    const missed = [...wanted, "guess", "withheld", "retry"].filter((each) => !(each in counts));
    assert.deepEqual(missed, []);
  });
});
