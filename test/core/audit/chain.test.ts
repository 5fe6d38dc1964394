// The lines of a trail, against the plain way to write them.
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { ChainedLines, emptyChain } from "../../../src/core/audit/chain.ts";
import { textOf } from "../../../src/base/bytes.ts";
import { linkAfter } from "./link-after.ts";

const text = fc
  .tuple(fc.string({ unit: "binary" }), fc.constantFrom(1, 500, 5_000))
  .map(([part, times]) => part.repeat(times));

describe("chained lines", () => {
  it("are the same bytes whatever the events hold, and however long they are", async () => {
    await fc.assert(
      fc.property(fc.array(text), fc.nat(4_000), (userAgents, expectedBytes) => {
        let head = emptyChain("n1/a");
        const lines = new ChainedLines(head, expectedBytes);
        let expected = "";
        for (const userAgent of userAgents) {
          lines.add(JSON.stringify({ userAgent }));
          const closing = { managementEvent: true, eventCategory: "Management" };
          const next = linkAfter(
            head,
            JSON.stringify({ eventVersion: "1", userAgent, ...closing }),
          );
          expected += next.line;
          head = next.head;
        }

        assert.equal(textOf(lines.bytes), expected);
        assert.deepEqual(lines.head, head);
      }),
      { seed: 1 },
    );
  });
});
