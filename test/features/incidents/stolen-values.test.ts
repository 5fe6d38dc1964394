// What a region lists as exposed after the theft of another one.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { startDevNode } from "../../cli/dev-node.ts";
import { until } from "../../support/waiting.ts";

describe("the survivor of a theft", () => {
  it("recognizes a stolen value in any other secret", async () => {
    const stolen = "a value that the thief has read";
    await using first = await startDevNode();
    await using second = await startDevNode({ region: "eu-west-1" });
    const [ticket] = (await first.holdfast("region invite")).split("\n");
    await second.holdfast(`region join ${ticket}`);
    await first.client.createSecret({ name: "old", secretString: stolen });
    await first.holdfast("secret replicate old eu-west-1");
    await until("it is replicated", async () => {
      const { replicationStatus } = await first.client.describeSecret({ secretId: "old" });
      return replicationStatus[0]?.status === "InSync";
    });
    await second.holdfast("region forget us-east-1 --stolen --yes");
    const { client } = second;
    const exposed = async () =>
      (await client.listExposures({})).exposures.filter(({ kind }) => kind === "secret");

    await client.putSecretValue({ secretId: "old", secretString: "a value from after the theft" });
    await client.createSecret({ name: "fresh", secretString: "a value that nobody has seen" });
    await client.createSecret({ name: "reused", secretString: stolen });

    await until("the values are recorded", async () => (await exposed()).length > 0);
    assert.deepEqual(
      (await exposed()).map(({ name }) => name),
      ["reused"],
    );
  });
});
