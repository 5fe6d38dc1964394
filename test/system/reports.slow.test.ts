// Audit search and usage on three real nodes.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { regionName, TestRegion } from "./test-region.ts";

describe("reports of a region", () => {
  let region: TestRegion;
  let clients: readonly HoldfastClient[] = [];
  const holdfast = (...args: string[]) => {
    const HOLDFAST_ENDPOINT = region
      .nodes()
      .map(({ grpc }) => grpc)
      .join();
    return runHoldfast(args, { environment: { ...region.environment, HOLDFAST_ENDPOINT } });
  };

  before(async () => {
    region = await TestRegion.open();
    const token = region.environment["HOLDFAST_TOKEN"] ?? "";
    const { ca } = region;
    clients = region
      .nodes()
      .map(({ grpc }) => new HoldfastClient({ endpoints: [grpc], ca, token }));
    const tags = [{ key: "team", value: "payments" }];
    await clients[0]?.createSecret({ name: "db", secretString: "hunter2", tags });
    for (const client of [...clients, ...clients]) await client.getSecretValue({ secretId: "db" });
  });

  after(async () => {
    for (const client of clients) client.close();
    await region[Symbol.asyncDispose]();
  });

  it("finds the reads of all nodes, on pages that different nodes serve", async () => {
    const request = { secretName: "db", action: "GetSecretValue", maxResults: 4 };
    const first = await clients[0]?.searchAudit(request);
    const second = await clients[1]?.searchAudit({ ...request, nextToken: first?.nextToken });

    const ids = region.nodes().map(({ id }) => id);
    assert.deepEqual(
      [first, second].flatMap((page) => page?.records.map(({ nodeId }) => nodeId)),
      [...ids, ...ids].reverse(),
    );
    assert.deepEqual([second?.nextToken, second?.missingNodes], [undefined, []]);
    const own = await clients[2]?.searchAudit({ action: "SearchAudit", maxResults: 1 });
    assert.match(own?.records[0]?.json ?? "", /"secretName":"db"/);
  });

  it("takes a token for its ID", async () => {
    const search = (text: string) => holdfast("audit", "search", "--principal", text);
    await holdfast("access", "create", "user/leaker");
    const created = await holdfast("access", "token", "create", "user/leaker", "-o", "json");
    const { Token: token, TokenId: id } = JSON.parse(created.stdout) as {
      Token: string;
      TokenId: string;
    };
    const endpoints = region.nodes().map(({ grpc }) => grpc);
    const leaker = new HoldfastClient({ endpoints, ca: region.ca, token });
    await leaker.whoAmI();
    leaker.close();
    const found = await search(token);
    assert.match(found.stdout, /user\/leaker/);
    assert.deepEqual(found, await search(id));
  });

  it("prints what a search of the files prints", async () => {
    const search = ["audit", "search", "--secret", "db", "--outcome", "success"];
    const folders = region.nodes().map(({ dataDir }) => `${dataDir}-audit`);

    const online = await holdfast(...search);

    assert.match(online.stdout, /^Found {2}7\n\n\S+ {2}CreateSecret /);
    assert.deepEqual(online, await holdfast(...search, ...folders));
  });

  it("counts the calls of all nodes before they are committed", async () => {
    assert.deepEqual((await clients[1]?.getUsage())?.tags, [
      { name: "team=payments", secrets: 1, calls: 7 },
    ]);
    const [table, json] = await Promise.all([
      holdfast("usage", "--by", "principal"),
      holdfast("usage", "--unused", "0", "-o", "json"),
    ]);
    assert.match(table.stdout, /user\/\S+ +│ 1 +│ 7 /);
    assert.match(json.stdout, /"Name": "db"/);
  });

  it("names a node that is down, and returns the records of the others", async () => {
    const down = (await region.fleet.waitLeader(regionName)).id;
    await region.fleet.stop({ kind: "node", nodeId: down });
    await region.fleet.waitLeader(regionName);

    const { stdout, stderr, exitCode } = await holdfast(
      "audit",
      "search",
      "--action=GetSecretValue",
    );

    assert.match(stdout, /^Found {2}4\n/);
    assert.match(stderr, new RegExp(`Incomplete result. Node ${down} did not respond`));
    assert.equal(exitCode, 1);
  });

  it("has the counts of the leader that stopped", async () => {
    const { stdout, stderr } = await holdfast("usage", "--by", "tag", "--csv");

    assert.match(stdout, /^Month,Tag,Secrets,Calls\n\d{4}-\d\d,team=payments,1,7\n$/);
    assert.match(stderr, /latest calls may be missing. Node \S+ did not respond/);
  });

  it("keeps the counts of a node that stops without a quorum", async () => {
    const running = await region.fleet.nodes();
    for (const { id } of running) await region.fleet.stop({ kind: "node", nodeId: id });
    await region.fleet.start();
    await region.fleet.waitReady();

    const { stdout } = await holdfast("usage", "--by", "tag", "--csv");

    assert.match(stdout, /,team=payments,1,7\n$/);
  });
});
