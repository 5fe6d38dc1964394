// Release 0.9.0 creates a sync to each kind of destination, and the region is then upgraded.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import { serveAllowed } from "../features/syncs/stand-ins/allowed.ts";
import { AwsStandIn } from "../features/syncs/stand-ins/aws.ts";
import { GitHubStandIn } from "../features/syncs/stand-ins/github.ts";
import type { Served } from "../features/syncs/stand-ins/stand-in.ts";
import { VercelStandIn } from "../features/syncs/stand-ins/vercel.ts";
import { storeAll } from "../support/defined-environment.ts";
import { until } from "../support/waiting.ts";
import { hasReleasedCommit, releasedBuild } from "./released-build.ts";
import { ThreeNodes } from "./three-nodes.ts";

const prefix = "shop/dev/";
const all = [1, 2, 3];

describe("the syncs that 0.9.0 has created", function () {
  this.bail(true);
  const [github, vercel, aws] = [new GitHubStandIn(), new VercelStandIn(), new AwsStandIn()];
  const standIns = Object.entries({ github, vercel, aws });
  const served: Served[] = [];
  let nodes: ThreeNodes;
  let client: HoldfastClient;

  async function restart(program: string, indexes: number[], settings = {}): Promise<void> {
    await Promise.all(all.map((index) => nodes.stop(index)));
    for (const index of all) {
      const file = join(nodes.directory(index), "config.json");
      const stored = JSON.parse(readFileSync(file, "utf8")) as object;
      writeFileSync(file, JSON.stringify({ ...stored, ...settings }));
    }
    await Promise.all(indexes.map((index) => nodes.start(index, program).ready()));
  }

  async function untilDelivered(key: string): Promise<void> {
    await client.putSecretValue({ secretId: `${prefix}KEY`, secretString: key });
    await until("every sync is current", async () => {
      const { syncs } = await client.listSyncs({});
      assert.deepEqual(
        syncs.filter(({ state }) => state === "failing"),
        [],
      );
      const hasArrived = standIns.every(([, each]) => each.values().get("KEY") === key);
      return hasArrived && syncs.every(({ state }) => state === "current");
    });
  }

  before(async function () {
    if (!hasReleasedCommit("0.9.0")) this.skip();
    const { cli } = await releasedBuild("0.9.0");
    nodes = await ThreeNodes.found(cli);
    await restart(cli, all, { outbound: { syncHosts: ["127.0.0.1"] } });
    client = new HoldfastClient(optionsFromEnvironment(nodes.environment(all)));
    await storeAll(client, {
      [`${prefix}.environment`]: {},
      [`${prefix}KEY`]: "first",
      [`${prefix}PORT`]: "3000",
      [`${prefix}db`]: '{"host":"localhost","password":"left-out"}',
      [`${prefix}URL`]: "pg://app:{{holdfast:./db#password}}@localhost",
    });
    const tags = [{ key: "holdfast:plain", value: "auto" }];
    await client.tagResource({ secretId: `${prefix}PORT`, tags });
    const selection = { only: [], except: ["DB_PASSWORD"] };
    for (const [name, standIn] of standIns) {
      served.push(await serveAllowed(standIn, client));
      const { destination, credential } = standIn;
      const { url } = served.at(-1) ?? assert.fail();
      await client.createSync({ prefix, name, destination, url, credential, selection });
    }
    await untilDelivered("second");
  });

  after(async () => {
    (client as HoldfastClient | undefined)?.close();
    for (const each of [nodes as ThreeNodes | undefined, ...served]) {
      await each?.[Symbol.asyncDispose]();
    }
  });

  it("go on while a node of 0.9.0 could still lead, with the records that it needs", async () => {
    await restart(holdfastProgram, [1, 2]);

    await untilDelivered("third");

    assert.match(String(vercel.ledger()), /^holdfast-1 .* KEY:/);
  });

  it("leave no variable of ours at Vercel once every node is upgraded", async () => {
    await nodes.start(3, holdfastProgram).ready();
    await until("the level is 20", async () =>
      (await client.status()).members.every(({ featureLevel }) => featureLevel === 20),
    );
    aws.removeTags();

    await untilDelivered("fourth");

    assert.deepEqual(
      vercel
        .rows()
        .map(({ key }) => key)
        .sort(),
      ["DB_HOST", "KEY", "PORT", "URL"],
    );
  });

  it("name the setting that 0.9.0 made sensitive, and repair it on request", async () => {
    const named = { prefix, name: "vercel" };
    const { syncs } = await client.listSyncs(named);
    assert.match(String(syncs[0]?.notes), /^PORT should be readable/);

    await client.resumeSync(named);

    await until("it is readable", () => vercel.row("PORT")?.type === "encrypted");
  });
});
