import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { administratorCredentials } from "../../../src/core/api/auth/credentials.ts";
import { testPipeline } from "../../support/test-pipeline.ts";

describe("a scrape of the metrics", () => {
  it("counts as a use of its token, so that the token's end is announced", async () => {
    const scraper: Principal = { arn: "user/prometheus", account: "0", kind: "user" };
    const credentials = { ...administratorCredentials(undefined), bearerToken: () => scraper };
    const used: Principal[] = [];
    const pipeline = testPipeline({ credentials, noteUse: (each) => void used.push(each) });

    await pipeline.checkScraper(
      { isPresent: true, token: "hft_x", certificate: undefined },
      "127.0.0.1",
    );

    assert.deepEqual(used, [scraper]);
  });
});
