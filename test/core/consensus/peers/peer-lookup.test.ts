import assert from "node:assert/strict";
import type { LookupFunction } from "node:net";
import { describe, it } from "mocha";
import { isRefusal, oneAtATime } from "../../../../src/core/consensus/peers/peer-connection.ts";

describe("the name of a peer", () => {
  it("is looked up once for all who ask meanwhile, and anew afterwards", () => {
    const underWay: Parameters<LookupFunction>[2][] = [];
    const lookup = oneAtATime((_name, _options, onFound) => underWay.push(onFound));
    const told: string[] = [];

    lookup("n2", {}, () => told.push("given up"));
    lookup("n2", {}, () => told.push("latest"));
    assert.equal(underWay.length, 1);
    underWay[0]?.(null, "127.0.0.1", 4);
    lookup("n2", {}, () => told.push("next"));

    assert.deepEqual([told, underWay.length], [["latest"], 2]);
  });

  it("has nobody behind it when one address refuses and the other is out of reach", () => {
    const [far, refusing] = ["ENETUNREACH", "ECONNREFUSED"].map((code) =>
      Object.assign(new Error(code), { code }),
    );

    assert.equal(isRefusal(new AggregateError([far, refusing])), true);
    assert.equal(isRefusal(new AggregateError([far, far])), false);
  });
});
