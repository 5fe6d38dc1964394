// The rows that a reviewer sees never hide a difference between two stored values.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
  reviewedRows,
  visibleValue,
} from "../../../src/features/proposals/shared/reviewed-changes.ts";

function rows(name: string, action: string, was?: string, now?: string): unknown[][] {
  const change = {
    name: `shop/prod/${name}`,
    action,
    notes: [],
    ...(was !== undefined && { before: { secretString: was } }),
    ...(now !== undefined && { after: { secretString: now } }),
  };
  return reviewedRows("shop/prod/", change).map((row) => [
    row.action,
    row.name,
    row.before,
    row.after,
  ]);
}

describe("a reviewed change, as variables", () => {
  it("unwraps a value that is stored under its own name", () => {
    assert.deepEqual(rows("A", "update", "x", '{"A":""}'), [["update", "A", "x", ""]]);
    assert.deepEqual(rows("a", "delete", '{"a":"x"}'), [["delete", "a", "x", undefined]]);
  });

  it("has only the changed keys of a JSON secret", () => {
    assert.deepEqual(rows("db", "update", '{"a":"1","b":"2","c":"3"}', '{"a":"1","b":"4","d":5}'), [
      ["update", "DB_B", "2", "4"],
      ["delete", "DB_C", "3", undefined],
      ["create", "DB_D", undefined, "5"],
    ]);
  });

  it("shows what is stored where the variables would look unchanged", () => {
    assert.deepEqual(rows("db", "update", '{"a":1}', '{"a":"1"}'), [
      ["update", "DB_A", "1", '"1"'],
    ]);
    for (const now of ['{ "a":1}', '{"a":7,"a":1,"b":2}']) {
      assert.deepEqual(rows("db", "update", '{"a":1}', now), [["update", "db", '{"a":1}', now]]);
    }
  });

  it("has one row for a definition, and for a change without its values", () => {
    const now = '{"allow":["PATH"]}';
    assert.deepEqual(rows(".environment", "update", "{}", now), [
      ["update", ".environment", "{}", now],
    ]);
    assert.deepEqual(rows("A", "update", undefined, "x"), [["update", "A", undefined, "x"]]);
    assert.deepEqual(rows("db", "delete"), [["delete", "db", undefined, undefined]]);
  });

  it("spells different values differently, in printable ASCII", () => {
    const values = [
      "a",
      "a ",
      "a\u200b",
      "a\\u200b",
      "\u0430",
      "a\n",
      "a\x7f",
      "binary 61",
      Uint8Array.of(97),
    ];
    const shown = values.map(visibleValue);
    assert.equal(new Set(shown).size, values.length);
    assert.match(shown.join(""), /^[ -~]+$/);
  });
});
