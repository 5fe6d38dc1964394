import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { compareDenials, guardedOperations } from "./compare-denials.ts";
import { compareListings } from "./compare-listings.ts";

describe("authorization under random policies", () => {
  it("denies a caller without rights alike, whether or not the resource exists", async () => {
    const denied = await compareDenials({ seed: 1, cases: 2_000 });

    const neverDenied = guardedOperations.filter((name) => !denied.has(name));
    assert.deepEqual(neverDenied, []);
  });

  it("lists a limited caller's own secrets, as if there were no others", async () => {
    const { shown, hidden } = await compareListings({ seed: 1, cases: 200 });

    assert.ok(Math.min(shown, hidden) > 500, JSON.stringify({ shown, hidden }));
  });
});
