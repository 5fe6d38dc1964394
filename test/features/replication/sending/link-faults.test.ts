import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { ProtectedFleet, to } from "../protected-fleet.ts";

describe("a link with an unexpected error", () => {
  it("reports a failure without the error's message", async () => {
    const { fleet, america } = await ProtectedFleet.open();
    const error = new TypeError("hunter2");
    america.jobErrors = [];
    fleet.network = () => Promise.reject(error);

    await america.links.runRound(to);
    assert.equal(america.links.errorOf(to), "an internal error, which the leader's log names");
    assert.deepEqual(america.jobErrors, [error]);
  });
});
