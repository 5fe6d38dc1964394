import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { memoized } from "../../src/base/lru-cache.ts";

/** How often a text is made that is asked for twice, with so many others in between. */
function timesMade(othersBetween: number): number {
  const made: string[] = [];
  const ask = memoized((text) => made.push(text));
  ask("first");
  for (let other = 0; other < othersBetween; other += 1) ask(String(other));
  ask("first");
  return made.filter((text) => text === "first").length;
}

describe("remembering", () => {
  it("remembers a thousand texts", () => {
    assert.equal(timesMade(999), 1);
  });

  it("forgets one of them for the next: whoever makes texts up cannot fill the memory", () => {
    assert.equal(timesMade(1_000), 2);
  });
});
