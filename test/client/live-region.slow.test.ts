// The client and its cache against a region of three processes that change, lead and stop.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, type ClientOptions } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { SecretCache } from "../../src/client/secret-cache.ts";
import type { CacheEvent } from "../../src/client/cache-settings.ts";
import { TestRegion } from "../system/test-region.ts";
import { until } from "../support/waiting.ts";

describe("a client of a real region", () => {
  let region: TestRegion;
  let client: HoldfastClient;

  before(async () => {
    region = await TestRegion.open();
    client = clientWith({});
  });

  after(async () => {
    client.close();
    await region[Symbol.asyncDispose]();
  });

  function clientWith(options: Partial<ClientOptions>): HoldfastClient {
    const endpoints = region.nodes().map(({ grpc }) => grpc);
    const fromShell = optionsFromEnvironment(region.environment);
    return new HoldfastClient({ ...fromShell, endpoints, ...options });
  }

  it("sends writes to the leader after a while, and spreads reads over all nodes", async () => {
    const answers: { readonly method: string; readonly endpoint: string }[] = [];
    using busy = clientWith({ reads: "spread", onAnswer: (answer) => void answers.push(answer) });
    const { leader } = await busy.listMembers();
    await busy.createSecret({ name: "routed", secretString: "one" });
    const leaderEndpoint = region.node(leader ?? "").grpc;
    const endpointsOf = (method: string): ReadonlySet<string> =>
      new Set(answers.filter((answer) => answer.method === method).map((one) => one.endpoint));
    async function readAndWrite(times: number): Promise<void> {
      answers.length = 0;
      for (let count = 0; count < times; count += 1) {
        await busy.getSecretValue({ secretId: "routed" });
        await busy.putSecretValue({ secretId: "routed", secretString: `${count}` });
      }
    }

    // Until the client knows the leader, a write goes where the last read went, which may be the
    // leader. Two writes in a row cannot both get there by chance.
    await until("writes go to the leader", async () => {
      await readAndWrite(2);
      return isDeepStrictEqual(endpointsOf("PutSecretValue"), new Set([leaderEndpoint]));
    });
    await readAndWrite(6);

    assert.equal(endpointsOf("GetSecretValue").size, 3);
    assert.deepEqual(endpointsOf("PutSecretValue"), new Set([leaderEndpoint]));
  });

  it("has the new value in the cache at once when somebody changes a secret", async () => {
    const events: CacheEvent[] = [];
    using cache = new SecretCache(client, { onEvent: (event) => void events.push(event) });
    await client.createSecret({ name: "watched", secretString: "one" });
    await cache.get("watched");
    await until("the watch lives", () => events.some(({ kind }) => kind === "watch"));
    await cache.get("watched");
    const readsBefore = events.filter(({ kind }) => kind === "read").length;

    await client.putSecretValue({ secretId: "watched", secretString: "two" });

    await until("it is read again without being asked for", () => {
      return events.filter(({ kind }) => kind === "read").length > readsBefore;
    });
    using secret = await cache.get("watched");
    assert.deepEqual([secret.secretString, events.at(-1)?.kind], ["two", "hit"]);
  });

  it("has the last good value while no node answers, and the next when they are back", async () => {
    using hasty = clientWith({ deadlineMs: 2_000 });
    using cache = new SecretCache(hasty, { ttlMs: 0 });
    await client.createSecret({ name: "kept", secretString: "one" });
    await cache.get("kept");

    await region.fleet.stop();
    using stale = await cache.get("kept");
    await region.launch();

    assert.deepEqual([stale.secretString, stale.isStale], ["one", true]);
    await client.putSecretValue({ secretId: "kept", secretString: "two" });
    await until("the new value is there", async () => {
      using secret = await cache.get("kept");
      return secret.secretString === "two" && !secret.isStale;
    });
  });
});
