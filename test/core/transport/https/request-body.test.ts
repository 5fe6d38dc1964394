import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { BodyBudget, readBody } from "../../../../src/core/transport/https/request-body.ts";
import { refusalOf } from "../../services/service-node.ts";

describe("readBody", () => {
  it("limits and wipes a body that has arrived already", async () => {
    const pieces = [Buffer.from("hunter"), Buffer.from("2")];
    const read = (request: IncomingMessage) =>
      readBody(Object.assign(request, { complete: true }), { limitBytes: 7, budget: budgetOf(9) });

    using body = await read(bodyOf(...pieces));

    assert.equal(Buffer.from(body.bytes).toString(), "hunter2");
    assert.deepEqual(pieces, [Buffer.alloc(6), Buffer.alloc(1)]);
    await assert.rejects(read(bodyOf("hunter", "22")), refusalOf("request_too_large"));
    await assert.rejects(read(bodyOf("x").destroy()), { name: "CallerGone" });
  });

  it("wipes what it read in pieces, and the whole when it is disposed of", async () => {
    const request = new IncomingMessage(new Socket());
    const pieces = [Buffer.from("hunter"), Buffer.from("2")];
    for (const piece of pieces) request.push(piece);
    request.push(null);

    const body = await readBody(request, { limitBytes: 7, budget: budgetOf(7) });
    const read = Buffer.from(body.bytes).toString();
    body[Symbol.dispose]();

    assert.equal(read, "hunter2");
    assert.deepEqual(pieces, [Buffer.alloc(6), Buffer.alloc(1)]);
    assert.deepEqual(body.bytes, new Uint8Array(7));
  });

  it("gives back what it took when it is disposed of, and not before", async () => {
    const budget = budgetOf(7);
    const first = await readBody(bodyOf("hunter2"), { limitBytes: 7, budget });

    await assert.rejects(readBody(bodyOf("x"), { limitBytes: 7, budget }), {
      message: "Rate exceeded",
    });

    first[Symbol.dispose]();
    assert.equal(budget.take("", 7), undefined);
    assert.ok(budget.take("", 1));
  });

  it("keeps nothing of a body that is refused", async () => {
    const budget = budgetOf(7);
    const pieces = [Buffer.from("hunt"), Buffer.from("er")];

    await assert.rejects(readBody(bodyOf(...pieces), { limitBytes: 5, budget }), {
      message: "The request is larger than 5 bytes.",
    });

    assert.deepEqual(pieces[0], Buffer.alloc(4));
    assert.equal(budget.take("", 7), undefined);
  });

  it("gives up a body that is not whole in time, and keeps nothing of it", async () => {
    const budget = budgetOf(7);
    const request = new IncomingMessage(new Socket());
    request.push("hunt");

    await assert.rejects(readBody(request, { limitBytes: 7, budget, leftMs: 1 }), {
      message: "The request timed out. Nothing was changed; retry the request.",
    });
    request.push("er2");
    await new Promise(setImmediate);

    assert.equal(budget.take("", 7), undefined);
  });
});

function budgetOf(bytes: number): BodyBudget {
  return new BodyBudget({ bytes, networkBytes: bytes });
}

function bodyOf(...pieces: readonly (Buffer | string)[]): IncomingMessage {
  const request = new IncomingMessage(new Socket());
  for (const piece of pieces) request.push(piece);
  request.push(null);
  return request;
}
