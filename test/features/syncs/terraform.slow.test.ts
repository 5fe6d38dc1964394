// OpenTofu and the real AWS provider manage the secret at moto to which a sync writes.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { startOpenTofu } from "../../support/opentofu.ts";
import { ownFleet } from "../../support/fleets.ts";
import { startMoto } from "./moto.ts";

const region = "us-east-1";
const configuration = `
provider "aws" {
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
}

resource "aws_secretsmanager_secret" "shop" {
  name = "shop/prod"
  tags = { team = "shop" }
}
`;

describe("a sync to a secret that OpenTofu manages", () => {
  it("goes on after an apply has removed its tag", async function () {
    await using moto = await startMoto(this, region);
    const [AWS_ACCESS_KEY_ID = "", AWS_SECRET_ACCESS_KEY = ""] = moto.credential.split(" ");
    const keys = { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION: region };
    await using tofu = await startOpenTofu(this, { ...keys, AWS_ENDPOINT_URL: moto.url });
    writeFileSync(join(tofu.folder, "main.tf"), configuration);
    const outbound = { syncHosts: ["127.0.0.1"] };
    await using inUse = await ownFleet({ regions: [region], nodesPerRegion: 1 }, { outbound });
    const type = async (line: string, stdin = ""): Promise<void> => {
      const environment = inUse.fleet.environment(region);
      const run = await runHoldfast(line.split(" "), { environment, stdin });
      assert.equal(run.exitCode, 0, `${line}: ${run.stdout}${run.stderr}`);
    };
    const hasTag = async () =>
      JSON.stringify(await moto.call("DescribeSecret")).includes("holdfast-sync");
    await tofu.run("apply", {});
    await type("env create shop/dev/ --yes");
    await type("set -e shop/dev/ A=first B=second");
    await type(`sync allow aws --url ${moto.url}`);
    const to = `--to aws:${region}/shop/prod --url ${moto.url}`;
    await type(`sync create copy -e shop/dev/ ${to} --credential-file - --yes`, moto.credential);

    await tofu.run("apply", {});
    assert.equal(await hasTag(), false);
    await type("unset B -e shop/dev/ --yes");
    await type("sync run copy");

    assert.deepEqual(JSON.parse(await moto.read()), { A: "first" });
    assert.equal(await hasTag(), true);
  });
});
