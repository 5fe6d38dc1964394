// The YAML reader converts a document in parts. Where it cuts must make no difference.
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { parse, stringify } from "yaml";
import { TextError } from "../../src/base/text.ts";
import { itemsOf, streamYaml, type YamlNode } from "../../src/base/yaml-stream.ts";
import { parseYaml } from "../../src/base/yaml-text.ts";

const word = fc.string({ unit: fc.constantFrom(..."ab1 #:\n'".split("")), maxLength: 4 });
const { value } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(word, fc.integer(), fc.constant(null)),
    fc.array(tie("value"), { maxLength: 7, size: "max" }),
    fc.dictionary(word, tie("value"), { maxKeys: 7, size: "max" }),
  ),
}));
const documents = fc
  .tuple(value, fc.constantFrom("block" as const, "flow" as const))
  .map(([content, collectionStyle]) => stringify([content, content], { collectionStyle }));

function outcome(text: string, step: number): unknown {
  const plain = (node: YamlNode): unknown => [
    node.kind,
    node.text,
    node.anchor,
    itemsOf(node).map(plain),
  ];
  try {
    return streamYaml(text, step).documents.map(plain);
  } catch (error) {
    assert.ok(error instanceof TextError, String(error));
    return "rejected";
  }
}

describe("YAML in parts", () => {
  it("gives what the package's own reader gives", async () => {
    const property = fc.property(documents, (text) => {
      assert.deepEqual(parseYaml(text).content, parse(text));
    });
    await fc.assert(property, { seed: 1, numRuns: 300 });
  });

  it("reads long collections of every kind", () => {
    const keys = Array.from({ length: 5_000 }, (_, at) => `key${at}`);
    const pairs = keys.map((key) => `${key}: v`);
    for (const text of [
      pairs.join("\n"),
      `{${pairs.join()}}`,
      `[${pairs.join()}]`,
      `[${keys.join()}]`,
      `a:\n- ${pairs.join("\n  ")}`,
    ]) {
      assert.deepEqual(parseYaml(text).content, parse(text, { uniqueKeys: false }));
    }
  });

  it("is accepted or rejected as it is in one piece, also with a mistake", async () => {
    const mistake = fc.constantFrom(
      "",
      "",
      " ",
      ",",
      "\n",
      " # c\n",
      ": ",
      "- ",
      "? ",
      "&x ",
      "]",
      "\n---\n",
    );
    const property = fc.property(
      documents,
      mistake,
      fc.nat(),
      fc.nat(1),
      (whole, added, place, removed) => {
        const at = place % whole.length;
        const text = whole.slice(0, at) + added + whole.slice(at + removed);
        assert.deepEqual(outcome(text, 1), outcome(text, Infinity), text);
      },
    );
    await fc.assert(property, { seed: Number(process.env["SEED"] ?? 1), numRuns: 2_000 });
  });
});
