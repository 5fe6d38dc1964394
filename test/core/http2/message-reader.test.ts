import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { messageHeadBytes, MessageReader, withHead } from "../../../src/core/http2/grpc-call.ts";

function readInParts(messages: readonly Buffer[]): readonly Buffer[] {
  const body = Buffer.concat(messages.map(withHead));
  const reader = new MessageReader();
  const taken: Buffer[] = [];
  for (let at = 0; at < body.length; at += 1_000) {
    reader.add(body.subarray(at, at + 1_000));
    for (let next = reader.take(); next !== undefined; next = reader.take()) taken.push(next.bytes);
  }
  return taken;
}

describe("MessageReader", () => {
  it("never writes over a message that was taken, because followers keep their entries in it", () => {
    const messages = Array.from({ length: 50 }, (_, at) => Buffer.alloc((at * 997) % 5_000, at));

    assert.deepEqual(readInParts(messages), messages);
  });

  it("leaves a long message in no more room than it needs", () => {
    const [message] = readInParts([Buffer.alloc(100_000)]);

    assert.equal(message?.buffer.byteLength, messageHeadBytes + 100_000);
  });
});
