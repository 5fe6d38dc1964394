import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { serveRegion, token } from "../support/grpc-region.ts";

describe("a binary value that the client returns", () => {
  it("is alone in its ArrayBuffer", async () => {
    const stored = new Uint8Array(5_000).fill(7);
    await using region = await serveRegion(async () => ({ secretBinary: stored.slice() }));
    using client = new HoldfastClient({ endpoints: [region.endpoint], token, ca: region.ca });

    const { secretBinary } = await client.getSecretValue({ secretId: "keystore" });

    assert.equal(secretBinary?.buffer.byteLength, stored.length);
    assert.deepEqual(secretBinary, stored);
  });
});
