import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { invokeLambda } from "../../../src/features/rotation/external/external-function.ts";
import { lambdaHost } from "../../support/lambda-host.ts";
import { MemorySecrets } from "../../support/memory-secrets.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

/** Fails in every step but one, with what it was told. */
const pickyFunction = `
def lambda_handler(event, context):
    if event["Step"] != "testSecret":
        raise KeyError(event["ClientRequestToken"])
`;

describe("the host of functions written for AWS Lambda", () => {
  it("hands events on, and answers as Lambda does when a function fails", async function () {
    await using folder = await temporaryFolder();
    mkdirSync(join(folder.path, "picky"));
    writeFileSync(join(folder.path, "picky/lambda_function.py"), pickyFunction);
    await using host = await lambdaHost(this, folder.path);
    const secrets = new MemorySecrets("first");
    const call = {
      secrets,
      secretArn: secrets.arn,
      clientRequestToken: "token",
      rotationToken: "",
      signal: new AbortController().signal,
    };
    const addresses = [{ address: "127.0.0.1", family: 4 }];
    const place = { url: host.urlOf("picky"), addresses, authorities: undefined };

    await invokeLambda(place, "testSecret", call);

    await assert.rejects(invokeLambda(place, "setSecret", call), {
      message: /setSecret: KeyError\. See the function's log\.$/,
    });
    await assert.rejects(invokeLambda({ ...place, url: host.urlOf("nobody") }, "setSecret", call), {
      message: /HTTP status 404/,
    });
    assert.match(host.said(), /KeyError: 'token'/);
  });
});
