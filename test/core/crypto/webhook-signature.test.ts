// Regions of different releases compare this digest, so it must never change.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { signingKeyDigest } from "../../../src/core/crypto/webhook-signature.ts";

describe("the digest of a webhook's signing key", () => {
  it("has a known answer", () => {
    assert.equal(
      signingKeyDigest("whsec_key", "deploys"),
      "fc3d660b010d7da896e3e703ac4f1ce5f4e7ecf17c89d7208fbd206b1faef05a",
    );
  });
});
