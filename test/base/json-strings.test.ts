import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { withStrings } from "../../src/base/json-object.ts";

describe("a JSON object with other members", () => {
  it("is the same to the character but for them", () => {
    const text = `{ "id": 1234567890123456789, "password" : "old" ,\n"x": {"password": "in,ner}"}, "n": 1e999}`;

    assert.equal(
      withStrings(text, new Map([["password", 'n"$&ew']])),
      text.replace('"old"', () => '"n\\"$&ew"'),
    );
  });

  it("is read as the object with those members", async () => {
    const members = fc.dictionary(fc.constantFrom("a", "b", "c", "password"), fc.jsonValue());
    const object = fc.tuple(members, fc.jsonValue(), fc.string(), fc.constantFrom(0, 2));
    await fc.assert(
      fc.property(object, ([rest, old, next, indent]) => {
        const text = JSON.stringify({ ...rest, password: old }, undefined, indent);

        const read = JSON.parse(withStrings(text, new Map([["password", next]]))) as unknown;

        assert.deepEqual(read, JSON.parse(JSON.stringify({ ...rest, password: next })));
      }),
      { seed: 1 },
    );
  });
});
