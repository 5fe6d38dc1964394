import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { runCopyCase } from "./copy-search.ts";

describe("copies of an application with random access", () => {
  it("give nobody more than the original, give only what the caller could, and can be repeated", async () => {
    let made = 0;
    for (let number = 0; number < 40; number += 1) made += await runCopyCase(number);
    assert.ok(made > 80, `only ${made} grants and rules were copied`);
  });
});
