import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { epochMs } from "../../../../src/base/ids.ts";
import { UsedSignatures } from "../../../../src/core/api/auth/signature.ts";

describe("UsedSignatures", () => {
  const until = epochMs(100_000);

  it("takes a signature for five seconds, and then not until it is no longer valid", () => {
    const used = new UsedSignatures();

    assert.equal(used.use("a", until, epochMs(0)), true);
    assert.equal(used.use("b", until, epochMs(0)), true);
    assert.equal(used.use("a", until, epochMs(5_000)), true);
    assert.equal(used.use("a", until, epochMs(5_001)), false);
    assert.equal(used.use("a", until, until), false);
    assert.equal(used.use("c", epochMs(300_000), epochMs(100_001)), true);
    assert.equal(used.size, 1);
  });

  it("takes one again only if none of its requests changed anything", () => {
    const used = new UsedSignatures();
    for (const signature of ["a", "b", "b"]) used.use(signature, until, epochMs(0));

    used.forget("a");
    used.forget("b");

    assert.equal(used.use("a", until, epochMs(6_000)), true);
    assert.equal(used.use("b", until, epochMs(6_000)), false);
  });

  it("keeps no more than it may, and forgets the oldest first", () => {
    const used = new UsedSignatures(2);
    for (const signature of ["a", "b", "c"]) used.use(signature, until, epochMs(0));

    assert.equal(used.size, 2);
    assert.equal(used.use("c", until, epochMs(6_000)), false);
    assert.equal(used.use("a", until, epochMs(6_000)), true);
  });
});
