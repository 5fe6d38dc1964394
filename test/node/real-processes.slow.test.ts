// The first tier's scenario with real processes: a region of three nodes, and its standby.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { policyText } from "../core/access/example-policy.ts";
import { holdfastProgram, runHoldfast } from "../cli/run-holdfast.ts";
import { fourFreePorts } from "../cli/dev-node.ts";
import { startNode, type InitializedNode } from "../release/initialized-node.ts";
import { until } from "../support/waiting.ts";
import { PlainClient } from "../system/plain-client.ts";
import { sdkFor } from "../system/sdk-client.ts";
import { regionName, TestRegion } from "../system/test-region.ts";
import { differences, WriteLoad } from "../system/write-load.ts";

describe("three real nodes with a standby", function () {
  this.bail(true);
  const cleanUp: (() => unknown)[] = [];
  let region: TestRegion;
  let standby: InitializedNode;
  let load: WriteLoad;
  /** The credentials of a user of the primary region. */
  let operator: Record<string, string>;

  async function holdfast(environment: Record<string, string>, line: string): Promise<string> {
    const { exitCode, stdout, stderr } = await runHoldfast(line.split(" "), { environment });
    assert.equal(exitCode, 0, stdout + stderr);
    return stdout.trim();
  }

  async function aws(environment: Record<string, string>, operation: string, request: object) {
    const ca = readFileSync(environment["AWS_CA_BUNDLE"] ?? "", "utf8");
    const endpoint = environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"] ?? assert.fail();
    const sdk = sdkFor({ environment, ca }, endpoint);
    return sdk.call(operation, request).finally(() => {
      sdk.destroy();
    });
  }

  const atStandby = (): Record<string, string> => ({ ...standby.environment(), ...operator });

  before(async () => {
    region = await TestRegion.open();
    cleanUp.push(() => region[Symbol.asyncDispose]());
    const init = `init --region eu-west-1 --advertise 127.0.0.1:${await fourFreePorts()}`;
    standby = await startNode(holdfastProgram, join(region.home, "standby"), init.split(" "));
    cleanUp.push(() => standby[Symbol.asyncDispose]());
  });

  before(async () => {
    using client = new HoldfastClient(optionsFromEnvironment(region.environment));
    const principal = "user/operator";
    await client.createPrincipal({ principal });
    const policyDocument = policyText({ Effect: "Allow", Action: "*", Resource: "*" });
    await client.putPolicy({ holder: principal, policyName: "all", policyDocument });
    const { token = "" } = await client.createToken({ principal });
    const { accessKeyId = "", secretAccessKey = "" } = await client.createAccessKey({ principal });
    operator = {
      HOLDFAST_TOKEN: token,
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
    };
  });

  after(async () => {
    for (const step of cleanUp.toReversed()) await step();
  });

  it("replicate what an AWS client has written", async () => {
    await aws(region.environment, "CreateSecret", { Name: "app/key", SecretString: "first" });

    const token = await holdfast(region.environment, "region invite --standby");
    await holdfast(standby.environment(), `region join ${token} --yes`);

    const { SecretString } = await aws(atStandby(), "GetSecretValue", { SecretId: "app/key" });
    assert.equal(SecretString, "first");
  });

  it("lose no write of a gRPC client when the leader is killed", async () => {
    load = new WriteLoad(region.clients());
    cleanUp.push(() => load.stop());
    await load.untilMore(10);
    const { id: nodeId } = await region.fleet.waitLeader(regionName);

    await region.fleet.stop({ kind: "node", nodeId }, "at_once");

    await load.untilMore(10);
    await load.stop();
    const successor = await region.fleet.waitLeader(regionName);
    assert.notEqual(successor.id, nodeId);
    assert.deepEqual(await differences(region.client(successor.id), load.acknowledged), []);
  });

  it("serve both clients from the standby after the loss of the region", async () => {
    const { HOLDFAST_ENDPOINT = "", HOLDFAST_TOKEN: token = "", AWS_CA_BUNDLE = "" } = atStandby();
    const ca = readFileSync(AWS_CA_BUNDLE, "utf8");
    using client = new PlainClient(HOLDFAST_ENDPOINT, { ca, token });
    const missing = () => differences(client, load.acknowledged);
    await until("the standby has every write", async () => (await missing()).length === 0);
    await region.fleet.stop({ kind: "region", region: regionName }, "at_once");

    await holdfast(atStandby(), "region failover --yes");

    await aws(atStandby(), "PutSecretValue", { SecretId: "app/key", SecretString: "second" });
    const { secretString } = await client.call("GetSecretValue", { secretId: "app/key" });
    assert.equal(secretString, "second");
    assert.deepEqual(await missing(), []);
  });
});
