import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { concat } from "../../../../src/base/bytes.ts";
import { encodeAs, internal } from "../../../../src/core/storage/codecs/internal-codec.ts";

describe("the codecs, with our settings", () => {
  it("read every text as it was written, short or long", async () => {
    const texts = fc.tuple(fc.string({ size: "large" }), fc.string({ unit: "binary" }));
    await fc.assert(
      fc.property(texts, ([key, value]) => {
        const read = internal.Tag.decode(encodeAs(internal.Tag, { key, value }));
        assert.deepEqual([read.key, read.value], [key, value]);
      }),
      { seed: 1 },
    );
  });

  it("refuse a text that is not UTF-8", () => {
    assert.throws(() => internal.Tag.decode(Uint8Array.of(0x0a, 2, 0x61, 0x80)), TypeError);
  });

  it("keep the last field of a oneof, and all that are not of it", () => {
    const message = internal.RaftMessage.decode(
      concat([
        encodeAs(internal.RaftMessage, { term: 7, heartbeat: {} }),
        encodeAs(internal.RaftMessage, { timeoutNow: {} }),
      ]),
    );

    assert.deepEqual(Object.keys(message), ["term", "timeoutNow"]);
  });
});
