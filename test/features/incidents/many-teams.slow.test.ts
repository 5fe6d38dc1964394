import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { playLeavers, playTheft } from "./credential-plays.ts";

describe("the reports on many teams", () => {
  it("list what a leaver knows wherever it is, and nothing that was replaced", async () => {
    assert.deepEqual(await playLeavers(24), ["clear", "findings", "incomplete"]);
  });

  it("list what a thief knows wherever it is, and nothing that was replaced", () => playTheft(24));
});
