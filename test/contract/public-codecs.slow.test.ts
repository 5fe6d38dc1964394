// Earlier releases and other Node.js clients use proto-loader, which has another protobufjs.
import assert from "node:assert/strict";
import type { ServiceDefinition } from "@grpc/proto-loader";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import protobuf from "protobufjs/light.js";
import { fromWire } from "../../src/base/message-shape.ts";
import { callNames, operations } from "../../src/contract/operations.ts";
import { messageType, publicService } from "../../src/contract/public-services.ts";
import { messageShapes } from "../../src/generated/public-contract.ts";
import { publicPackage } from "../../src/core/transport/grpc/reflection.ts";
// A node changes the global settings of protobufjs.
import "../../src/core/storage/codecs/protobuf-settings.ts";

const text = fc.constantFrom(
  "",
  "a",
  "\ufeffa",
  "\0",
  "é😀",
  `\ufeff${"é".repeat(200)}`,
  "constructor",
);
const scalars: Record<string, fc.Arbitrary<unknown>> = {
  string: text,
  bool: fc.boolean(),
  bytes: fc.constantFrom(Buffer.of(), Buffer.of(0, 255)),
  int32: fc.constantFrom(0, 1, -1, 2 ** 31 - 1),
  uint32: fc.constantFrom(0, 2 ** 32 - 1),
  int64: fc.constantFrom(0, -1, 2 ** 32, "1", "9007199254740991"),
  uint64: fc.constantFrom(0, 2 ** 32, "9007199254740991"),
  double: fc.constantFrom(0, -1.5),
};

function messagesOf(type: protobuf.Type): fc.Arbitrary<object> {
  const fields = type.fieldsArray.map((field) => {
    const { resolvedType } = field.resolve();
    const value =
      resolvedType instanceof protobuf.Type ? messagesOf(resolvedType) : scalars[field.type];
    assert.ok(value !== undefined, field.type);
    if (field.map) return [field.name, fc.dictionary(text, value, { maxKeys: 2 })] as const;
    return [field.name, field.repeated ? fc.array(value, { maxLength: 2 }) : value] as const;
  });
  return fc.record(Object.fromEntries(fields), { requiredKeys: [], noNullPrototype: true });
}

describe("the public codecs", () => {
  for (const side of ["request", "response"] as const) {
    it(`read and write every ${side} as proto-loader does`, async () => {
      for (const { service, method } of callNames.map((name) => operations[name])) {
        const ours = publicService(service)[method];
        const theirs = (publicPackage()[`holdfast.v1.${service}`] as ServiceDefinition)[method];
        assert.ok(ours !== undefined && theirs !== undefined);
        const name = ours[`${side}Name`];
        const [write, read] = [`${side}Serialize`, `${side}Deserialize`] as const;
        const meaning = (decoded: object) => fromWire(messageShapes, name, decoded);
        for (const message of await fc.sample(messagesOf(messageType(name)), {
          seed: 1,
          numRuns: 20,
        })) {
          const expected = meaning(theirs[read](theirs[write](message)));
          assert.deepEqual(meaning(ours[read](theirs[write](message))), expected);
          assert.deepEqual(meaning(theirs[read](ours[write](message))), expected);
        }
      }
    });
  }
});
