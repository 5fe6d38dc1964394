import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { BodyBudget } from "../../../../src/core/transport/https/request-body.ts";

const ofAll = "bodies_bytes";
const ofOne = "bodies_bytes_per_address";

describe("BodyBudget", () => {
  it("leaves room for others when one network has taken all it may", () => {
    const budget = new BodyBudget({ bytes: 10, networkBytes: 4 });

    assert.deepEqual(
      [budget.take("a", 3), budget.take("a", 2), budget.take("a", 1)],
      [undefined, ofOne, undefined],
    );
    assert.deepEqual([budget.take("b", 4), budget.take("a", 1)], [undefined, ofOne]);

    budget.giveBack("a", 3);
    assert.deepEqual([budget.take("a", 4), budget.take("a", 3)], [ofOne, undefined]);
  });

  it("gives all networks together no more than there is", () => {
    const budget = new BodyBudget({ bytes: 10, networkBytes: 4 });
    for (const network of ["a", "b"]) assert.equal(budget.take(network, 4), undefined);

    assert.deepEqual([budget.take("c", 3), budget.take("c", 2)], [ofAll, undefined]);

    budget.giveBack("a", 4);
    assert.deepEqual([budget.take("d", 4), budget.take("b", 0)], [undefined, undefined]);
  });
});
