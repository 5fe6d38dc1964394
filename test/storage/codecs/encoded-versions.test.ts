import assert from "node:assert/strict";
import fc from "fast-check";
import { describe, it } from "mocha";
import { epochMs } from "../../../src/base/ids.ts";
import { encodeVersions } from "../../../src/storage/codecs/row-codec.ts";

describe("encodeVersions", () => {
  it("gives the same bytes whatever was encoded before", () => {
    // So few that two maps often begin alike, in their ids, their records or both.
    const records = [1, 2].map((at) => ({
      createdAt: epochMs(at),
      keyRef: "key#1",
      fingerprint: Uint8Array.of(at),
    }));
    const anyVersions = fc
      .array(fc.tuple(fc.constantFrom("a", "b", "c"), fc.constantFrom(...records)), {
        maxLength: 4,
      })
      .map((entries) => new Map(entries));

    fc.assert(
      fc.property(anyVersions, anyVersions, (before, after) => {
        assert.deepEqual(encodeVersions(after, encodeVersions(before)), encodeVersions(after));
      }),
      { numRuns: 2_000 },
    );
  });
});
