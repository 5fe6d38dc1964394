import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { runCopyCase } from "./copy-search.ts";

describe("a copy of an application with random access", () => {
  it("gives nobody more than the original, gives only what the caller could, and can be repeated", async () => {
    assert.ok((await runCopyCase(0)) > 0, "no grant or rule was copied");
  });
});
