import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
  decodeAs,
  encodeAs,
  internal,
} from "../../../../src/core/storage/codecs/internal-codec.ts";

const { SecretRow } = internal;

describe("encodeAs", () => {
  it("leaves what it gave as it is, whatever it writes next", () => {
    const long = encodeAs(SecretRow, { description: "a".repeat(300_000) });
    const first = encodeAs(SecretRow, { description: "first" });
    const second = encodeAs(SecretRow, { description: "second" });

    const read = [long, first, second].map((bytes) => decodeAs(SecretRow, bytes, "a secret"));

    assert.deepEqual(
      read.map(({ description }) => description),
      ["a".repeat(300_000), "first", "second"],
    );
  });

  it("writes a whole message after one that could not be written", () => {
    const broken = {
      description: "begun",
      get tags(): never {
        throw new Error("no tags");
      },
    };
    assert.throws(() => encodeAs(SecretRow, broken), /no tags/);

    const bytes = encodeAs(SecretRow, { description: "next" });

    assert.deepEqual(bytes, SecretRow.encode({ description: "next" }).finish());
  });
});
