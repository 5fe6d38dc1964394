// Real clients read an environment by its folder's name, with nothing but grants to read.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual, promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { RunningAgent } from "../agent/running-agent.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { storeAll } from "../support/defined-environment.ts";
import { startOpenTofu } from "../support/opentofu.ts";
import { requireCondaProgram } from "../support/private-server.ts";
import { until } from "../support/waiting.ts";
import { sdkFor } from "./sdk-client.ts";
import { define, put } from "../features/environments/shop.ts";

const ids = ["shop/prod/", "shop/large/"];
/** Together they exceed the 64 KiB of a stored value. */
const large = { FIRST: "ä".repeat(30_000), SECOND: "b".repeat(60_000) };

const boto3Program = `
import boto3, json, sys
client = boto3.client("secretsmanager", endpoint_url=sys.argv[1])
print(json.dumps([json.loads(client.get_secret_value(SecretId=id)["SecretString"]) for id in sys.argv[2:]]))`;

/** What the manual's example needs around it. */
const tofuFrame = `
provider "aws" {}
data "aws_secretsmanager_secret" "large" { name = "shop/large/" }
data "aws_secretsmanager_secret_version" "large" { secret_id = data.aws_secretsmanager_secret.large.arn }
output "both" {
  value = nonsensitive(jsonencode([local.shop, jsondecode(data.aws_secretsmanager_secret_version.large.secret_string)]))
}`;

let node: DevNode;
let environment: Record<string, string>;
let endpoint: string;

async function setUp(): Promise<void> {
  node = await startDevNode();
  await storeAll(node.client, {
    "shared/DB_HOST": "initial",
    "shared/DB_NAME": "shared",
    "shared/DB_URL": "postgres://{{holdfast:./DB_HOST}}/{{holdfast:./DB_NAME}}",
    "shared/TEXT": "{{!holdfast:shared/DB_HOST}}",
    "shop/prod/DB_NAME": "shop",
    "shop/prod/.environment": { include: ["shared/"] },
    "shop/large/FIRST": large.FIRST,
    "shop/large/SECOND": large.SECOND,
    "shop/large/.environment": { include: ["shared/", "shop/prod/"] },
  });
  const principal = "user/shop";
  await node.client.createPrincipal({ principal });
  for (const prefix of ["shop/", "shared/"]) {
    await node.client.putGrant({ holder: principal, level: "read", prefix });
  }
  const key = await node.client.createAccessKey({ principal });
  endpoint = node.environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"] ?? "";
  environment = {
    ...node.environment,
    HOLDFAST_TOKEN: (await node.client.createToken({ principal })).token ?? "",
    AWS_ACCESS_KEY_ID: key.accessKeyId ?? "",
    AWS_SECRET_ACCESS_KEY: key.secretAccessKey ?? "",
    AWS_EC2_METADATA_DISABLED: "true",
  };
}

/** Changes an inherited value twice, and each time yields the variables of both environments. */
async function* changes(): AsyncGenerator<readonly Record<string, string>[]> {
  for (const DB_HOST of ["first", "second"]) {
    await storeAll(node.client, { "shared/DB_HOST": DB_HOST });
    const DB_URL = `postgres://${DB_HOST}/shop`;
    const small = { DB_HOST, DB_NAME: "shop", DB_URL, TEXT: "{{holdfast:shared/DB_HOST}}" };
    yield [small, { ...small, ...large }];
  }
}

describe("a small and a large environment, and a change of an inherited value, reach", () => {
  before(setUp);
  after(() => node[Symbol.asyncDispose]());

  it("boto3", async function () {
    const python = requireCondaProgram(this, "boto3", "python");
    const args = ["-c", boto3Program, endpoint, ...ids];
    const env = { ...environment, HOME: node.folder };
    for await (const expected of changes()) {
      const { stdout } = await promisify(execFile)(python, args, { env });
      assert.deepEqual(JSON.parse(stdout), expected);
    }
  });

  it("the JavaScript SDK, under a new version that DescribeSecret names", async () => {
    const ca = readFileSync(environment["AWS_CA_BUNDLE"] ?? "", "utf8");
    const sdk = sdkFor({ environment, ca }, endpoint);
    const versions = new Set<unknown>();
    const read = async (SecretId: string): Promise<unknown> => {
      const { VersionIdsToStages } = await sdk.call("DescribeSecret", { SecretId });
      const [VersionId] = Object.keys(VersionIdsToStages as object);
      const value = await sdk.call("GetSecretValue", { SecretId, VersionId });
      versions.add(VersionId).add(value["VersionId"]);
      return JSON.parse(String(value["SecretString"]));
    };
    for await (const expected of changes()) {
      assert.deepEqual(await Promise.all(ids.map(read)), expected);
    }
    sdk.destroy();
    assert.equal(versions.size, 4);
  });

  it("OpenTofu's data sources", async function () {
    await using tofu = await startOpenTofu(this, { ...environment, AWS_ENDPOINT_URL: endpoint });
    const manual = readFileSync(join(packageFolder(), "docs/guides/terraform.md"), "utf8");
    const [, example = ""] = /## Read an environment.*?```hcl\n(.*?)```/s.exec(manual) ?? [];
    writeFileSync(join(tofu.folder, "main.tf"), example + tofuFrame);
    for await (const expected of changes()) {
      const { outputs } = await tofu.run("apply", {});
      assert.deepEqual(JSON.parse(String(outputs["both"])), expected);
    }
  });

  it("OpenTofu, which replaces a value that protected production needs, and cannot destroy it", async function () {
    await using tofu = await startOpenTofu(this, {
      ...node.environment,
      AWS_ENDPOINT_URL: endpoint,
    });
    writeFileSync(
      join(tofu.folder, "main.tf"),
      `variable "host" {}
      resource "aws_secretsmanager_secret" "host" {
        name                    = "common/DB_HOST"
        recovery_window_in_days = 0
      }
      resource "aws_secretsmanager_secret_version" "host" {
        secret_id     = aws_secretsmanager_secret.host.id
        secret_string = var.host
      }`,
    );
    await tofu.run("apply", { host: "127.0.0.1" });
    const batch = [
      define("till/prod/", { uses: ["common/DB_HOST"] }),
      put("till/prod/URL", "{{holdfast:common/DB_HOST}}"),
    ];
    await node.client.changeSecrets({ changes: batch });
    await node.client.setEnvironmentProtection({ name: "till/prod/", isProtected: true });
    const variables = { host: "127.0.0.2" };
    await tofu.run("apply", variables);
    const read = () => node.client.getSecretValue({ secretId: "till/prod/" });
    const served = await read();
    assert.equal(served.secretString, '{"URL":"127.0.0.2"}');

    await assert.rejects(
      tofu.run("destroy", variables),
      /InvalidRequestException: till\/prod\/ is protected, and this would stop it: URL.*--override-protection/,
    );

    assert.deepEqual(await read(), served);
    await node.client.deleteSecret({ secretId: "common/DB_HOST", overrideProtection: true });
    await tofu.run("destroy", variables);
  });

  it("the agent's cache and its templates", async () => {
    const [source, destination] = [join(node.folder, "shop.tpl"), join(node.folder, "shop.conf")];
    writeFileSync(source, "{{ holdfast:shop/prod/#DB_URL }} {{ holdfast:shop/large/#TEXT }}");
    const toml = `[cache]\nttl_seconds = 3600\nrevalidate_seconds = 3600
      [[templates]]\nsource = "${source}"\ndestination = "${destination}"`;
    await using agent = await RunningAgent.start(node.folder, environment, toml);
    const read = async (id: string): Promise<unknown> => JSON.parse(await agent.value(id));
    for await (const expected of changes()) {
      await until("the agent serves the change", async () =>
        isDeepStrictEqual(await Promise.all(ids.map(read)), expected),
      );
      const { DB_URL, TEXT } = expected[0] ?? {};
      await until(
        "the template has the change",
        () => existsSync(destination) && readFileSync(destination, "utf8") === `${DB_URL} ${TEXT}`,
      );
    }
  });
});
