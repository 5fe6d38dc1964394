import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { Masker, patternsFor } from "../../src/cli/run/masking.ts";
import { sensitivityOf } from "../../src/contract/sensitive.ts";
import { partsOf } from "../../src/contract/value-parts.ts";

function masked(patterns: readonly string[], chunks: readonly Buffer[]): string {
  const masker = new Masker(patterns);
  return Buffer.concat([...chunks.map((chunk) => masker.push(chunk)), masker.end()]).toString();
}

describe("masking", () => {
  it("hides a value wherever the stream is cut, inside a character too", () => {
    const bytes = Buffer.from("a pässwörd, pässwö");
    for (let cut = 0; cut <= bytes.length; cut += 1) {
      const chunks = [bytes.subarray(0, cut), bytes.subarray(cut)];
      assert.equal(masked(patternsFor(["pässwörd"]), chunks), "a *****, pässwö");
    }
  });

  it("hides exactly the bytes of all matches, however they overlap and are cut", async () => {
    const word = fc.string({ unit: fc.constantFrom("a", "b"), minLength: 1, maxLength: 5 });
    const property = fc.property(
      fc.array(word, { maxLength: 3 }),
      fc.array(word),
      (values, chunks) => {
        const text = chunks.join("");
        const isHidden = (at: number): boolean =>
          values.some((value) =>
            text.slice(Math.max(at - value.length + 1, 0), at + value.length).includes(value),
          );
        const expected = Array.from(text, (letter, at) => (isHidden(at) ? "*" : letter)).join("");
        const bytesOf = (texts: string[]): Buffer[] => texts.map((each) => Buffer.from(each));

        assert.equal(masked(values, bytesOf(chunks)), expected.replaceAll(/\*+/g, "*****"));
      },
    );

    await fc.assert(property, { seed: 1, numRuns: 2_000 });
  });

  it("does not delay a prompt", () => {
    const masker = new Masker(patternsFor(["hunter2!"]));

    assert.equal(masker.push(Buffer.from("Continue? ")).toString(), "Continue? ");
  });

  it("hides a value in a form", () => {
    assert.equal(
      masked(patternsFor(["a b!(1)~*"]), [Buffer.from("a+b%21%281%29~%2A a+b%21%281%29%7E*")]),
      "***** *****",
    );
  });

  it("hides lines, fields and common encodings, but not short values", () => {
    const patterns = patternsFor([
      "line one\r\nline two\n",
      ...partsOf('{"pw":"p@ss\\"word","pin":5432}', undefined, sensitivityOf()).map(
        ({ value }) => value,
      ),
      "true",
    ]);
    const text = String.raw`line two|p@ss"word|p@ss\"word|p%40ss%22word|cEBzcyJ3b3Jk|5432|true`;

    assert.equal(masked(patterns, [Buffer.from(text)]), `${"*****|".repeat(5)}5432|true`);
  });
});
