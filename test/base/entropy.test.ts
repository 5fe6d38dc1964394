import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { systemEntropy } from "../../src/base/entropy.ts";

describe("systemEntropy", () => {
  it("gives each caller bytes that nobody else has, of any number", () => {
    const drawn = Array.from({ length: 2_000 }, (_, at) => systemEntropy.bytes(16 + (at % 60)));
    const beginnings = drawn.map((bytes) => Buffer.from(bytes.subarray(0, 16)).toString("hex"));

    assert.equal(new Set(beginnings).size, drawn.length);
    assert.equal(new Set(drawn.map(({ buffer }) => buffer)).size, drawn.length);
    for (const [at, { length }] of drawn.entries()) assert.equal(length, 16 + (at % 60));
  });

  it("gives UUIDs of version 4, in which every other digit takes all its values", () => {
    const uuids = Array.from({ length: 2_000 }, () => systemEntropy.uuid());
    const digitsAt = (at: number): string =>
      [...new Set(uuids.map((id) => id[at]))].sort().join("");
    const meant = { x: "0123456789abcdef", y: "89ab", 4: "4", "-": "-" };
    const form = Array.from("xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx") as (keyof typeof meant)[];

    assert.deepEqual(
      form.map((_, at) => digitsAt(at)),
      form.map((sign) => meant[sign]),
    );
    assert.equal(new Set(uuids).size, uuids.length);
    assert.ok(uuids.every(({ length }) => length === form.length));
  });
});
