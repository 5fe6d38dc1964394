import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { oneLine, printable, withoutCredentials } from "../../src/base/terminal.ts";

describe("text on its way to a terminal", () => {
  const hostile = "a\u001b[2J\r\u0007\u007f\u009b\u202e\u2066\u2028z";

  it("shows control and bidirectional characters, and keeps every other", () => {
    assert.equal(printable(hostile), String.raw`a\x1b[2J\x0d\x07\u007f\u009b\u202e\u2066\u2028z`);
    assert.equal(printable("größe 秘密 🔑\nשלום"), "größe 秘密 🔑\nשלום");
  });

  it("leaves JSON valid and equal", () => {
    const value = { text: `${hostile}\\\u009b\n` };

    assert.deepEqual(JSON.parse(printable(JSON.stringify(value, undefined, 2))), value);
  });

  it("starts no second line from within one", () => {
    assert.equal(oneLine("a\nState: succeeded"), String.raw`a\x0aState: succeeded`);
  });

  it("loses every kind of token in an error", () => {
    const quoted = ["hft_", "hfs_", "hfj_", "hfr_", "eyJ"].map((kind) => kind + "s3cr".repeat(8));

    assert.doesNotMatch(withoutCredentials(quoted.join('" or "')), /s3cr/);
    assert.equal(withoutCredentials("it begins with hft_"), "it begins with hft_");
  });
});
