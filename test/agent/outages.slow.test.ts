// The agent and `run --watch` while a region of three nodes loses its leader, and stops.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { Background, holdfast } from "../cli/background.ts";
import { TestRegion } from "../system/test-region.ts";
import { RunningAgent } from "./running-agent.ts";
import { until } from "../support/waiting.ts";

describe("the agent and run --watch, through failures", () => {
  let region: TestRegion;
  let client: HoldfastClient;
  let agent: RunningAgent;
  let run: Background;
  let environment: Readonly<Record<string, string>>;

  before(async () => {
    region = await TestRegion.open();
    const endpoints = region.nodes().map(({ grpc }) => grpc);
    environment = { ...region.environment, HOLDFAST_ENDPOINT: endpoints.join(",") };
    client = new HoldfastClient(optionsFromEnvironment(environment));
    await client.createSecret({ name: "db", secretString: "one" });
    agent = await RunningAgent.start(region.home, environment, "revalidate_seconds = 1");
    const program = ["sh", "-c", 'echo "$DB"; read -r line'];
    const flags = ["--watch", "--poll-interval", "2", "--from", "db"];
    run = new Background(
      [...holdfast, "run", ...flags, "--", ...program],
      environment,
      region.home,
    );
    await run.prints(/one/);
    assert.equal(await agent.value("db"), "one");
  });

  after(async () => {
    client.close();
    for (const each of [run, agent, region]) await each[Symbol.asyncDispose]();
  });

  async function change(secretString: string): Promise<void> {
    await client.putSecretValue({ secretId: "db", secretString });
    await run.prints(new RegExp(`^${secretString}$`, "m"));
    await until("the agent has it", async () => (await agent.value("db")) === secretString);
  }

  it("follow a change after the leader is killed", async () => {
    const { leader = "" } = await client.listMembers();

    await region.fleet.kill(leader, "SIGKILL");
    await change("two");

    assert.equal(run.stdout, "one\ntwo\n");
  });

  it("keep the last value while the region is down, within the limit on staleness", async () => {
    await using strict = await RunningAgent.start(
      region.home,
      environment,
      "ttl_seconds = 1\nmax_stale_seconds = 1",
    );
    assert.equal(await strict.value("db"), "two");

    await region.fleet.stop();
    await until(
      "it is stale",
      async () => (await agent.get("/v1/db")).headers["x-holdfast-stale"] === "true",
    );
    await run.prints(/keeps running/);

    assert.equal(await agent.value("db?refreshNow=true"), "502 ConnectionError");
    assert.equal(await agent.value("db"), "two");
    await until("it is too old", async () => (await strict.value("db")) === "502 ConnectionError");
    await until(
      "it is not ready",
      async () => (await strict.get("/ready")).body === "Holdfast is unavailable",
    );
    assert.equal((await agent.get("/ready")).status, 200);

    await region.launch();
    await until("the client is back", () =>
      client.whoAmI().then(
        () => true,
        () => false,
      ),
    );
    await change("three");
    assert.equal(run.stdout, "one\ntwo\nthree\n");
  });
});
