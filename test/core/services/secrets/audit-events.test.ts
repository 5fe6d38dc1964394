import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { dayMs } from "../../../../src/core/secrets/limits.ts";
import { serviceNode, token, withSecret, type ServiceNode } from "../service-node.ts";

let node: ServiceNode;
let SecretId: string;
beforeEach(async () => {
  node = await serviceNode({ limits: { secret: { versions: 2, labels: 20, tags: 50 } } });
  SecretId = (await withSecret(node)).arn;
});

async function write(number: number): Promise<void> {
  const clientRequestToken = token(number);
  await node.call("PutSecretValue", { secretId: "db", clientRequestToken, secretString: "next" });
}

const of = (number: number) => ({ SecretId, SecretVersionId: token(number) });

describe("the trail", () => {
  it("tells of each version whose deletion begins and is taken back", async () => {
    await write(2);

    await node.call("DeleteSecret", { secretId: "db" });
    await node.call("RestoreSecret", { secretId: "db" });
    await node.call("RestoreSecret", { secretId: "db" });

    assert.deepEqual(node.parts.trail.told, [
      ["StartSecretVersionDelete", of(1)],
      ["StartSecretVersionDelete", of(2)],
      ["CancelSecretVersionDelete", of(1)],
      ["CancelSecretVersionDelete", of(2)],
    ]);
  });

  it("tells of each version that is gone at once", async () => {
    await node.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });

    assert.deepEqual(node.parts.trail.told, [["EndSecretVersionDelete", of(1)]]);
  });

  it("tells of a version that had to make room", async () => {
    await write(2);
    node.clock.advance(dayMs);
    await write(3);

    assert.deepEqual(node.parts.trail.told, [["SecretVersionDeletion", of(1)]]);
  });
});
