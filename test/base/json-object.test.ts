import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { compactJson, indentedJson, jsonFields, withField } from "../../src/base/json-object.ts";

describe("a JSON object as text", () => {
  const changes: [before: string, key: string, value: string | undefined, after: string][] = [
    ['{"b":1e400,"2":9007199254740993,"a":0}', "a", "1", '{"b":1e400,"2":9007199254740993,"a":1}'],
    ['{"a": "\\u00e9"}', "1", '"$&"', '{"a": "\\u00e9", "1": "$&"}'],
    ['{\n  "a": {"b": 1}\n}\n', "b", "2", '{\n  "a": {"b": 1},\n  "b": 2\n}\n'],
    ["{ }", "__proto__", '"$&"', '{"__proto__":"$&"}'],
    ['{"a":1,"\\u0061":2}', "a", "3", '{"a":3,"\\u0061":3}'],
    ['{"a":1, "b":[",}"], "a":2}', "a", undefined, '{"b":[",}"]}'],
    ['{"a":1}', "a", undefined, "{}"],
  ];
  for (const [before, key, value, after] of changes) {
    it(`becomes ${JSON.stringify(after)}`, () => {
      assert.equal(withField(before, key, value), after);
    });
  }

  it("has no fields unless it is an object", () => {
    for (const text of ["", "[]", '"{}"', "{", "null"]) assert.equal(jsonFields(text), undefined);
  });

  it("agrees with JSON.parse", async () => {
    const key = fc.string({ maxLength: 2 });
    const objects = fc.dictionary(key, fc.jsonValue());
    const property = fc.property(objects, key, fc.nat(2), (object, name, indent) => {
      const text = JSON.stringify(object, undefined, indent);
      const entries = Object.entries(JSON.parse(text) as object);
      const others = entries.filter(([each]) => each !== name);

      assert.deepEqual(JSON.parse(withField(text, name, undefined)), Object.fromEntries(others));
      assert.deepEqual(
        JSON.parse(withField(text, name, "[]")),
        Object.fromEntries([...others, [name, []]]),
      );
      assert.equal(compactJson(indentedJson(text)), JSON.stringify(object));
    });
    await fc.assert(property, { seed: 1, numRuns: 300 });
  });
});
