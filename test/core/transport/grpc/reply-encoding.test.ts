import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { fromWire, toWire } from "../../../../src/base/message-shape.ts";
import { publicService } from "../../../../src/contract/public-services.ts";
import { messageShapes } from "../../../../src/generated/public-contract.ts";
import { encodingDirectly } from "../../../../src/core/transport/grpc/methods.ts";
import { operations, secretOperationNames } from "../../../../src/contract/operations.ts";
import { namedMembers, type Members, type Shape } from "../../../../src/contract/shape.ts";

/** What proto3 leaves out unless a field is `optional`, and what it does not. */
const scalars = {
  empty: { string: "", enum: "", blob: new Uint8Array(), boolean: false, integer: 0, timestamp: 0 },
  full: {
    string: "é",
    enum: "InSync",
    blob: Uint8Array.of(1),
    boolean: true,
    integer: 7,
    timestamp: 5_000_000_000_123,
  },
};
type Scalars = (typeof scalars)[keyof typeof scalars];

function replyOf(members: Members, values: Scalars): object {
  return Object.fromEntries(
    namedMembers(members).map(({ name, shape }) => [name, valueOf(shape, values)]),
  );
}

function valueOf(shape: Shape, values: Scalars): unknown {
  if (shape.kind === "structure") return replyOf(shape.members, values);
  if (shape.kind === "list") return [valueOf(shape.item, values)];
  if (shape.kind === "map") return new Map([["key", valueOf(shape.value, values)]]);
  return values[shape.kind];
}

describe("encodingDirectly", () => {
  for (const [kind, values] of Object.entries(scalars)) {
    it(`gives every member of every reply to a client of proto-loader, ${kind} as it is`, () => {
      const loaded = publicService("SecretsManager");
      const direct = encodingDirectly(loaded);
      for (const name of secretOperationNames) {
        const type = `${name}Response`;
        const reply = toWire(messageShapes, type, replyOf(operations[name].output, values));
        const [ours, theirs] = [direct[name], loaded[name]].map((method) => {
          assert.ok(method !== undefined);
          const read = method.responseDeserialize(method.responseSerialize(reply));
          return fromWire(messageShapes, type, read);
        });

        assert.deepEqual(ours, theirs, name);
      }
    });
  }
});
