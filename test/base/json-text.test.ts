import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { jsonText } from "../../src/base/bytes.ts";

describe("jsonText", () => {
  it("writes every UTF-16 unit as JSON.stringify does", () => {
    for (let unit = 0; unit <= 0xffff; unit += 1) {
      const text = `a${String.fromCharCode(unit)}b`;
      assert.equal(jsonText(text), JSON.stringify(text));
    }
  });
});
