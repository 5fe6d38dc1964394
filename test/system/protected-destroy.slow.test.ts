// OpenTofu manages all of a protected production, with replicas in a second region, and someone
// runs `destroy`.
import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { after, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { Caller } from "../features/environments/oracle/clients.ts";
import { createUser } from "../features/environments/oracle/regions.ts";
import { requireOpenTofu, startOpenTofu } from "../support/opentofu.ts";
import { eventually } from "../support/waiting.ts";

const folder = "shop/prod/";
const production = {
  API_KEY: "sk-1",
  DB_HOST: "127.0.0.2",
  DB_PASSWORD: "hunter2",
  DB_URL: "pg://app:hunter2@127.0.0.2",
};
const nextValues = {
  "shop/prod/API_KEY": "sk-2",
  "shop/prod/DB_HOST": "127.0.0.3",
  "shop/prod/DB_PASSWORD": "hunter3",
  "shared/DB_URL": "pg://shop:{{holdfast:./DB_PASSWORD}}@{{holdfast:./DB_HOST}}",
};

/** Links the regions, and returns a reader of production in each. */
async function linkWithReaders(america: DevNode, europe: DevNode): Promise<readonly Caller[]> {
  const { ticket } = await america.client.inviteRegion({});
  await europe.client.joinRegion({ ticket: ticket ?? assert.fail() });
  await america.client.shareIdentities({ region: "eu-west-1" });
  await europe.client.followIdentities({ region: "us-east-1" });
  const rights = { granted: [folder, "shared/"], denied: [] };
  const credentials = await createUser(america.client, "user/api", rights, "*");
  return [america, europe].map((node) => new Caller(node, credentials, rights));
}

/** Returns the variables, or the error. */
function read({ grpc }: Caller): Promise<unknown> {
  const reading = grpc.getSecretValue({ secretId: folder });
  return reading.then(({ secretString }): unknown => JSON.parse(String(secretString)), String);
}

async function untilAllGet(readers: readonly Caller[], expected: object): Promise<void> {
  let served: unknown[] = [];
  const allGetIt = async (): Promise<boolean> => {
    served = await Promise.all(readers.map(read));
    return served.every((each) => isDeepStrictEqual(each, expected));
  };
  await eventually(allGetIt, () => `the regions serve ${JSON.stringify(served)}`);
}

describe("OpenTofu's destroy of a protected production", () => {
  let readers: readonly Caller[] = [];

  after(() => {
    for (const reader of readers) reader.close();
  });

  it("changes nothing that a reader gets, in either region", async function () {
    requireOpenTofu(this);
    await using america = await startDevNode();
    await using europe = await startDevNode({ region: "eu-west-1" });
    readers = await linkWithReaders(america, europe);

    const endpoint = america.environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"] ?? assert.fail();
    const aws = { ...america.environment, AWS_ENDPOINT_URL: endpoint };
    await using tofu = await startOpenTofu(this, aws);
    const fixture = join(packageFolder(), "test/system/fixtures/production.tf");
    copyFileSync(fixture, join(tofu.folder, "main.tf"));
    const keys = ["-target=aws_kms_alias.prod", "-target=aws_kms_key.database"];
    const { outputs } = await tofu.run("apply", { endpoint, database_key_id: "" }, ...keys);
    const variables = { endpoint, database_key_id: String(outputs["database_key_id"]) };
    await tofu.run("apply", variables);
    await untilAllGet(readers, production);
    await america.holdfast(`env update ${folder} --protect`);

    const failure = await tofu.run("destroy", variables).then(() => "", String);

    assert.deepEqual(await Promise.all(readers.map(read)), [production, production]);

    // A lost replica or alias shows only later, so every needed secret gets a new value.
    for (const [secretId, secretString] of Object.entries(nextValues)) {
      await america.client.putSecretValue({ secretId, secretString });
    }
    await untilAllGet(readers, {
      API_KEY: "sk-2",
      DB_HOST: "127.0.0.3",
      DB_PASSWORD: "hunter3",
      DB_URL: "pg://shop:hunter3@127.0.0.3",
    });
    for (const operation of [
      "ScheduleKeyDeletion",
      "DeleteAlias",
      "RemoveRegionsFromReplication",
    ]) {
      assert.match(failure, new RegExp(`${operation}, .*shop/prod/ is protected`));
    }
  });
});
