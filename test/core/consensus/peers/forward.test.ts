// The node that received a request writes its audit record, with what the leader has found out.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { RunningRegion, soon } from "../running-region.ts";

const request = {
  operation: "PutSecretValue",
  body: Uint8Array.of(1),
  principal: Uint8Array.of(2),
  requestId: "request-1",
};

describe("the response to a forwarded request", () => {
  let region: RunningRegion;

  before(async () => {
    region = await RunningRegion.start();
  });
  after(() => region[Symbol.asyncDispose]());

  for (const [field, value] of [
    ["secret", "arn:aws:secretsmanager:us-east-1:000000000000:secret:db-AbCdEf"],
    ["key", { arn: "arn:aws:kms:us-east-1:000000000000:key/1" }],
    ["grantsAccessTo", "user/ann"],
    ["reads", [{ arn: "source", versionId: "1" }]],
    ["protection", { overriddenEnvironments: ["prod/"], isProtectionUnchecked: true }],
  ] as const) {
    it(`carries a subject that has only the field ${field}`, async () => {
      const { id } = await region.leader();
      const [, follower] = [...region.running].find(([other]) => other !== id) ?? assert.fail();
      const subject = { [field]: value };
      region.onForwarded = (_, { body }) => Promise.resolve({ ok: true, body, subject });

      const response = await follower.forward({ ...request, ...soon() });

      assert.deepEqual(response.subject?.[field], value);
    });
  }

  it("carries both keys of a subject", async () => {
    const { id } = await region.leader();
    const [, follower] = [...region.running].find(([other]) => other !== id) ?? assert.fail();
    const subject = { key: { arn: "key/1" }, secondKey: { arn: "key/2" } };
    region.onForwarded = (_, { body }) => Promise.resolve({ ok: true, body, subject });

    const response = await follower.forward({ ...request, ...soon() });

    assert.deepEqual(response.subject?.secondKey, subject.secondKey);
  });
});
