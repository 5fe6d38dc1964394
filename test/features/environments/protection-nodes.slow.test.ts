// Protection on whole nodes: in the audit log, and after a restore.
import assert from "node:assert/strict";
import { join } from "node:path";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { define, put } from "./shop.ts";
import { HoldfastClient } from "../../../src/client/client.ts";
import { optionsFromEnvironment } from "../../../src/client/environment.ts";
import { ownFleet } from "../../support/fleets.ts";
import { until } from "../../support/waiting.ts";

const secretId = "prod/HOST";
const rejection = { code: "environment_protected", environment: "prod/" };

async function protectProduction(client: HoldfastClient): Promise<void> {
  await client.changeSecrets({
    changes: [put(secretId), put("prod/URL", "{{holdfast:./HOST}}"), define("prod/")],
  });
  await client.setEnvironmentProtection({ name: "prod/", isProtected: true });
}

describe("the protection of an environment", () => {
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
    await protectProduction(node.client);
  });
  after(() => node[Symbol.asyncDispose]());

  it("survives a backup and a restore", async () => {
    const file = join(node.folder, "backup.hfb");
    await node.holdfast(`backup create ${file}`);
    await using restored = await startDevNode({
      restore: { file, unsealFile: join(node.folder, "node/unseal.key") },
    });
    await until("the index is complete", () => restored.services.group.view.isIndexComplete());
    await assert.rejects(restored.client.deleteSecret({ secretId }), rejection);
  });

  it("is audited by a follower that forwards the writes", async () => {
    const region = "us-east-1";
    await using own = await ownFleet({ regions: [region], nodesPerRegion: 3 });
    const leader = await own.fleet.waitLeader(region);
    const follower =
      (await own.fleet.nodes()).find(({ grpc }) => grpc !== leader.grpc) ?? assert.fail();
    using client = new HoldfastClient({
      ...optionsFromEnvironment(own.fleet.environment(region)),
      endpoints: [follower.grpc],
    });
    await protectProduction(client);
    await assert.rejects(client.deleteSecret({ secretId }), rejection);
    await client.deleteSecret({ secretId, overrideProtection: true });

    const search = async (action: string) =>
      (await client.searchAudit({ action })).records.map(({ json }) => json).join();
    assert.match(await search("DeleteSecret"), /"overriddenEnvironments":\["prod\/"\]/);
    // The error has quoted a reference from this value.
    assert.match(await search("GetSecretValue"), /prod\/URL/);
  });
});
