// An application on a whole node, and every way to read its environment.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Agent } from "node:https";
import { SecretsManager } from "@aws-sdk/client-secrets-manager";
import type { HoldfastClient } from "../../../src/client/client.ts";
import type { DevNode } from "../../cli/dev-node.ts";
import { Workspace } from "../../cli/environment/workspace.ts";

export const variables = { KEY: "used-7f3a9c1e", OWN: "own-5b2d8e4f", TOKEN: "shared-9c4e1a7b" };
export const tags = [{ key: "holdfast:environment", value: "" }];

/** APP/dev/ includes APP/base/, which uses APP/keys/KEY. */
export async function application(node: DevNode): Promise<Workspace> {
  const space = new Workspace(node);
  await space.store({
    "keys/KEY": variables.KEY,
    "base/KEY": "{{holdfast:APP/keys/KEY}}",
    "base/TOKEN": variables.TOKEN,
    "base/OWN": "hidden-2e6f0d3c",
    "dev/OWN": variables.OWN,
  });
  const definitions = { base: '{"uses":["APP/keys/KEY"]}', dev: '{"include":["APP/base/"]}' };
  for (const [folder, text] of Object.entries(definitions)) {
    const name = `${space.app}/${folder}/.environment`;
    await node.client.createSecret({ name, secretString: space.named(text), tags });
  }
  return space;
}

type Read = (grpc: HoldfastClient, aws: SecretsManager, name: string) => Promise<unknown>;

export const reads: Record<string, Read> = {
  GetEnvironment: (grpc, _aws, name) => grpc.getEnvironment({ name }),
  GetSecretValue: (grpc, _aws, secretId) => grpc.getSecretValue({ secretId }),
  BatchGetSecretValue: (grpc, _aws, name) => grpc.batchGetSecretValue({ secretIdList: [name] }),
  AwsGetSecretValue: (_grpc, aws, SecretId) => aws.getSecretValue({ SecretId }),
  AwsBatchGetSecretValue: (_grpc, aws, name) => aws.batchGetSecretValue({ SecretIdList: [name] }),
};

export async function reader(
  node: DevNode,
  name: string,
): Promise<[HoldfastClient, SecretsManager]> {
  const [grpc, principal] = [await node.user(name), `user/${name}`];
  await node.client.putGrant({ holder: principal, level: "read", prefix: "*" });
  const key = await node.client.createAccessKey({ principal });
  const ca = readFileSync(node.environment["HOLDFAST_CA_FILE"] ?? "");
  const aws = new SecretsManager({
    endpoint: node.environment["AWS_ENDPOINT_URL_STS"] ?? assert.fail(),
    region: "us-east-1",
    credentials: { accessKeyId: key.accessKeyId ?? "", secretAccessKey: key.secretAccessKey ?? "" },
    requestHandler: { httpsAgent: new Agent({ ca }) },
    maxAttempts: 1,
  });
  return [grpc, aws];
}
