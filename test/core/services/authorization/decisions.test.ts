import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { systemEntropy } from "../../../../src/base/entropy.ts";
import { epochMs } from "../../../../src/base/ids.ts";
import { Decisions } from "../../../../src/core/services/authorization/decisions.ts";

function caller(name: string) {
  const account = "000000000000";
  const arn = `arn:aws:iam::${account}:user/${name}`;
  return { principal: { arn, account, kind: "user" } } as const;
}

const alice = caller("alice");
const mallory = caller("mallory");
const decidedAt = epochMs(1);
const long = { decidedAt, reasons: Array.from({ length: 60 }, () => "x".repeat(1_000)) };

describe("decisions that are kept to be explained", () => {
  it("are found by their ids, with fifty reasons at most", () => {
    const decisions = new Decisions("n1", systemEntropy);

    const id = decisions.keep(alice, { decidedAt, reasons: ["she may not"] });
    const other = decisions.keep(alice, long);

    assert.deepEqual(decisions.find(id), { decidedAt, reasons: ["she may not"] });
    assert.equal(decisions.find(other)?.reasons.length, 50);
    assert.equal(decisions.find("n1/none"), undefined);
  });

  it("are not pushed out by whoever is denied all the time", () => {
    const decisions = new Decisions("n1", systemEntropy);
    const first = decisions.keep(mallory, long);
    const ofAlice = Array.from({ length: 50 }, () => decisions.keep(alice, long));

    const ofMallory = Array.from({ length: 3_000 }, () => decisions.keep(mallory, long));

    assert.equal(decisions.find(first), undefined);
    assert.ok(ofAlice.every((id) => decisions.find(id) !== undefined));
    const left = ofMallory.filter((id) => decisions.find(id) !== undefined);
    assert.deepEqual(left, ofMallory.slice(-left.length));
    assert.equal(left.length + ofAlice.length, 159);
  });
});
