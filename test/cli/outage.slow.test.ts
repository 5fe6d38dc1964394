// Commands with two real regions, one of which fails. The second holds what a replica region
// would: only some of the secrets, and at an earlier version.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { renderEnvFile } from "../../src/base/env-file.ts";
import { Background, holdfast } from "./background.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast } from "./run-holdfast.ts";

describe("commands while the nearest region fails", () => {
  let near: DevNode;
  let other: DevNode;
  let environment: Record<string, string>;

  before(async () => {
    [near, other] = [await startDevNode(), await startDevNode()];
    const file = join(near.folder, "other.env");
    writeFileSync(file, renderEnvFile({ ...other.environment, HOLDFAST_REGION: "" }));
    environment = { ...near.environment, HOLDFAST_OTHER_REGIONS: file };
    const versions = [{ secretString: "old", createdDate: 1_000 }];
    for (const { client } of [near, other]) {
      await client.changeSecrets({
        changes: [{ name: "p/both", action: "create", arnSuffix: "AbCdEf", versions }],
      });
    }
    await near.client.putSecretValue({ secretId: "p/both", secretString: "new" });
    await near.client.createSecret({ name: "p/near", secretString: "only" });
  });

  after(() => Promise.all([near, other].map((each) => each[Symbol.asyncDispose]())));

  const start = (line: string, ...more: string[]): Background =>
    new Background([...holdfast, ...line.split(" "), ...more], environment, near.folder);
  const operate = (verb: string) =>
    runHoldfast([verb, "--data-dir", join(near.folder, "node")], { environment });

  it("keep running programs as they are, and export nothing in part", async () => {
    writeFileSync(join(near.folder, "t"), "{{holdfast:p/both}}");
    writeFileSync(
      join(near.folder, "agent.toml"),
      'enabled = false\n[[templates]]\nsource = "t"\ndestination = "out"',
    );
    const watch = "run --watch --poll-interval 1";
    const program = ["--", "sh", "-c", 'echo "$BOTH $NEAR"; read -r x'];
    await using one = start(`${watch} --from p/both`, ...program);
    await using all = start(`${watch} --from-prefix p/`, ...program);
    await using agent = start("agent -c agent.toml");
    await Promise.all([one.prints(/new/), all.prints(/new only/), agent.prints(/Rendered/)]);

    await operate("seal");
    agent.process.kill("SIGHUP");
    await Promise.all([
      one.prints(/only an older version/),
      agent.prints(/only an older version/),
      all.prints(/lacks those[^]*keeps running/),
    ]);
    await using exporting = start("export - --format json --prefix p/");
    assert.deepEqual([await exporting.ending, exporting.stdout], [1, ""]);
    await operate("unseal");

    assert.deepEqual([one.stdout, all.stdout], ["new \n", "new only\n"]);
    assert.equal(readFileSync(join(near.folder, "out"), "utf8"), "new");

    const [before, now] = await Promise.all(
      ["AWSPREVIOUS", "AWSCURRENT"].map((versionStage) =>
        near.client.getSecretValue({ secretId: "p/both", versionStage }),
      ),
    );
    await near.client.updateSecretVersionStage({
      secretId: "p/both",
      versionStage: "AWSCURRENT",
      moveToVersionId: before?.versionId,
      removeFromVersionId: now?.versionId,
    });
    await near.client.deleteSecret({ secretId: "p/near" });
    await Promise.all([one.prints(/^old $/m), all.prints(/^old $/m)]);
  });

  it("exit although a connection is never closed", async () => {
    const silent = createServer((socket) => socket.on("error", () => undefined).resume()).listen(
      0,
      "127.0.0.1",
    );
    await once(silent, "listening");
    const frozen = {
      ...environment,
      HOLDFAST_ENDPOINT: `127.0.0.1:${(silent.address() as AddressInfo).port}`,
    };
    await using get = new Background(
      [...holdfast, "secret", "get", "p/both", "--value-only"],
      frozen,
      near.folder,
    );

    const ending = await get.ending.finally(() => silent.close());

    assert.deepEqual([ending, get.stdout], [0, "old"]);
  });
});
