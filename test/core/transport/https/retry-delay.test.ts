import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import { signedRequest, wireBytes } from "./signed-request.ts";
import { openEndpoint, parseAnswer } from "./test-endpoint.ts";

async function readRetryDelay(time: "during a move" | "later"): Promise<string | undefined> {
  await using endpoint = await openEndpoint({
    call: () => Promise.reject(refuseCall("replica_read_only", {})),
    misdirected: {
      includes: () => true,
      isMoving: async () => time === "during a move",
      hold: async () => refuseCall("region_moving", {}),
    },
  });
  const { headers } = parseAnswer(await endpoint.send(wireBytes(await signedRequest())));
  return headers.get("x-amz-retry-after");
}

describe("a write to the AWS API in the wrong region", () => {
  it("is told during a move to wait five seconds before it retries", async () => {
    assert.equal(await readRetryDelay("during a move"), "5000");
  });

  it("gets no retry delay at another time", async () => {
    assert.equal(await readRetryDelay("later"), undefined);
  });
});
