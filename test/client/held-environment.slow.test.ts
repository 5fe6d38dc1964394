// Running clients move to a second region, which lacks the first one's last batch.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { renderEnvFile } from "../../src/base/env-file.ts";
import { SecretCache, type SecretSource } from "../../src/client/secret-cache.ts";
import { SeenVersions } from "../../src/client/steady-source.ts";
import { definitionTag } from "../../src/contract/environment-definition.ts";
import { Background, holdfast } from "../cli/background.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { storeAll } from "../support/defined-environment.ts";

describe("a running client whose region lacks a change of its environment", () => {
  let near: DevNode;
  let other: DevNode;

  /** Creates a secret with the ARN suffix and the date that its replica would have. */
  function create({ client }: DevNode, name: string, arnSuffix: string, lastChangedDate = 1_000) {
    const isDefinition = name.endsWith(".environment");
    const versions = [{ secretString: isDefinition ? "{}" : "old" }];
    const tags = isDefinition ? [{ key: definitionTag, value: "" }] : [];
    return client.changeSecrets({
      changes: [{ name, action: "create", arnSuffix, versions, tags, lastChangedDate }],
    });
  }

  beforeEach(async () => {
    [near, other] = [await startDevNode(), await startDevNode()];
    for (const node of [near, other]) {
      await create(node, "defined/.environment", "Define");
      for (const folder of ["defined/", "plain/"]) {
        for (const name of ["A", "B"]) await create(node, folder + name, name.repeat(6));
      }
    }
  });

  afterEach(() => Promise.all([near, other].map((each) => each[Symbol.asyncDispose]())));

  const lose = (folder: string) =>
    storeAll(near.client, { [`${folder}A`]: `{{holdfast:${folder}C}}`, [`${folder}C`]: "lost" });

  for (const folder of ["defined/", "plain/"]) {
    it(`keeps all of ${folder} under run --watch, until a deletion replaces all of it`, async () => {
      await lose(folder);
      const file = join(near.folder, "other.env");
      writeFileSync(file, renderEnvFile({ ...other.environment, HOLDFAST_REGION: "" }));
      const environment = { ...near.environment, HOLDFAST_OTHER_REGIONS: file };
      const words = `run --no-mask --watch --poll-interval 1 -e ${folder} -- sh -c`.split(" ");
      const argv = [...holdfast, ...words, 'echo "$A,$B,$C"; exec sleep 600'];
      await using run = new Background(argv, environment, near.folder);
      await run.prints(/lost,old,lost/);

      await runHoldfast(["seal", "--data-dir", join(near.folder, "node")], { environment });
      await run.prints(/only an older version of \w+\/\. /);
      await other.client.deleteSecret({ secretId: `${folder}B`, forceDeleteWithoutRecovery: true });

      await run.prints(/old,,/);
      assert.equal(run.stdout, "lost,old,lost\nold,,\n");
    });
  }

  it("decides alike in a cache and in the source of templates", async () => {
    let region = near;
    const source: SecretSource = {
      getSecretValue: (request) => region.client.getSecretValue(request),
    };
    using cache = new SecretCache(source);
    const steady = new SeenVersions(() => undefined).steady(source);
    async function read(from: DevNode, secretId = "defined/"): Promise<string> {
      region = from;
      const { secretString = "" } = await cache.refresh(secretId);
      assert.equal((await steady.getSecretValue({ secretId })).secretString, secretString);
      return Object.values(JSON.parse(secretString) as object).join();
    }
    await lose("defined/");
    for (const from of [near, other, other]) assert.equal(await read(from), "lost,old,lost");
    await storeAll(other.client, { "defined/B": undefined });
    for (const from of [other, near]) assert.equal(await read(from), "old");

    await create(near, "unrelated/.environment", "OneOne");
    await create(other, "unrelated/.environment", "TwoTwo");
    await storeAll(other.client, { "unrelated/A": "far" });
    assert.deepEqual(
      [await read(other, "unrelated/"), await read(near, "unrelated/")],
      ["far", ""],
    );
  });

  it("keeps a variable that a region lacks, and takes an import with earlier dates", async () => {
    const seen = new SeenVersions(() => undefined);
    async function read({ client }: DevNode): Promise<string | undefined> {
      const response = await client.getEnvironment({ folders: ["plain/"], view: "sources" });
      return seen
        .environment(response)
        .folders[0]?.secrets.map((each) => each.secretString)
        .join();
    }
    await create(near, "plain/C", "CCCCCC", 2_000);
    await read(near);
    const versions = [{ secretString: "imported" }];
    await near.client.changeSecrets({
      changes: [{ name: "plain/C", action: "put", versions, lastChangedDate: 1_000 }],
    });

    for (const from of [near, other]) assert.equal(await read(from), "old,old,imported");
  });

  it("gets no stamp for a folder that it sees in part", async () => {
    const reader = await near.user("one");
    await near.holdfast("access grant user/one read plain/sub/");

    const response = await reader.getEnvironment({ folders: ["plain/"], view: "sources" });

    assert.deepEqual([response.folders[0]?.isPartial, response.changedDate], [true, undefined]);
  });
});
