// A client whose nodes are near, distant or silent. Each endpoint is a proxy to the same server.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { describe, it as itAlone } from "mocha";
import { nearestFirst } from "../../src/base/nearby-addresses.ts";
import { realWorld } from "../../src/client/client-calls.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { NodeSurvey } from "../../src/client/node-survey.ts";
import { Routes } from "../../src/client/routes.ts";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { fairWeather, LinkProxy, type Weather } from "../nemesis/link-proxy.ts";
import { serveRegion, token } from "../support/grpc-region.ts";
import { SetClock } from "../support/set-clock.ts";
import { sideBySide } from "../support/side-by-side.ts";
import { hangMs, until } from "../support/waiting.ts";

const silent: Weather = { ...fairWeather, cut: new Set(["there", "back"]) };
const distant: Weather = { ...fairWeather, delayMs: 100 };

/** These cases wait in real time for a silent node, so their waits overlap. */
const it = sideBySide(8);

async function threeSites() {
  const served: string[] = [];
  const responders: number[] = [];
  const clock = new SetClock();
  const region = await serveRegion(async (operation) => ({ name: String(served.push(operation)) }));
  const links = await Promise.all([0, 1, 2].map(() => LinkProxy.listen(region.port, () => 0)));
  const endpoints = links.map(({ port }) => `127.0.0.1:${port}`);
  const client = new HoldfastClient(
    {
      endpoints,
      ca: region.ca,
      token,
      // No attempt times out, so a client that waited for a silent node would hang.
      deadlineMs: 30 * hangMs,
      onAnswer: ({ endpoint }) => responders.push(endpoints.indexOf(endpoint)),
    },
    { ...realWorld, clock, entropy: { ...realWorld.entropy, below: () => 0 } },
  );
  return {
    served,
    responders,
    clock,
    links,
    endpoints,
    client,
    arrange: (...weather: Weather[]): void => {
      for (const [at, link] of links.entries()) link.weather = weather[at] ?? fairWeather;
    },
    /** Returns the number of the node that responded. */
    read: async (): Promise<number | undefined> => {
      await client.getSecretValue({ secretId: "db" });
      return responders.at(-1);
    },
    async [Symbol.asyncDispose]() {
      client.close();
      for (const each of [...links, region]) await each[Symbol.asyncDispose]();
    },
  };
}

describe("a client of nodes at several sites", () => {
  // The proxies share this process, so the start of other cases would delay the near node too.
  itAlone("starts with a near node, and looks again after a minute", async () => {
    await using sites = await threeSites();
    const { arrange, read, endpoints, clock } = sites;
    arrange(silent, distant);
    assert.deepEqual(await nearestFirst(endpoints), [endpoints[2], endpoints[0], endpoints[1]]);
    assert.equal(await read(), 2);

    arrange(distant, fairWeather, distant);
    clock.advance(60_000);

    await until("it has moved", async () => (await read()) === 1);
  });

  it("repeats a read at the nearest other node when its own falls silent, but never a write", async () => {
    await using sites = await threeSites();
    const { arrange, read, client, responders, served } = sites;
    arrange(fairWeather, distant, distant);
    assert.equal(await read(), 0);
    arrange(silent, distant);

    const writing = client.putSecretValue({ secretId: "db", secretString: "new" });
    assert.equal(await read(), 2);
    arrange();
    await writing;

    assert.deepEqual(
      [responders, served.filter((each) => each === "PutSecretValue").length],
      [[0, 2, 0], 1],
    );
  });

  it("repeats a read of an environment at another node when its own falls silent", async () => {
    await using sites = await threeSites();
    const { arrange, read, client, responders } = sites;
    arrange(fairWeather, distant, distant);
    assert.equal(await read(), 0);
    arrange(silent, distant);

    await client.getSecretValue({ secretId: "shop/prod/" });

    assert.deepEqual(responders, [0, 2]);
  });

  it("leaves a node that responds but has no leader, if another has one", async () => {
    await using sites = await threeSites();
    const { endpoints, clock } = sites;
    const [cutOff, other] = [{ endpoint: endpoints[0] ?? "" }, { endpoint: endpoints[1] ?? "" }];
    const routes = new Routes([cutOff, other], { clock, first: 0, reads: "stick" });
    const survey = new NodeSurvey(routes, clock, async (node) => node === other);
    let resolve!: (value: string) => void;
    const promise = new Promise((settle) => (resolve = settle));
    const [kept, left] = [other, cutOff].map((node) => survey.unlessSilent(node, promise));

    assert.equal(await left, undefined);
    resolve("late");
    assert.equal(await kept, "late");
  });

  it("keeps waiting for a slow call if no node responds to a probe", async () => {
    await using sites = await threeSites();
    const { links, endpoints, clock } = sites;
    for (const link of links.splice(0)) await link[Symbol.asyncDispose]();
    const [one, other] = [{ endpoint: endpoints[0] ?? "" }, { endpoint: endpoints[1] ?? "" }];
    const routes = new Routes([one, other], { clock, first: 0, reads: "stick" });
    const survey = new NodeSurvey(routes, clock, async () => true);

    assert.equal(await survey.unlessSilent(one, pause(700, "late")), "late");
  });

  it("spreads over the near nodes only, until those have failed", async () => {
    const settings = { clock: new SetClock(), first: 0, draw: (below: number) => below - 1 };
    const [spread, stick] = (["spread", "stick"] as const).map((reads) => {
      const routes = new Routes(["far", "a", "b"], { ...settings, reads });
      routes.prefer(["a", "b"]);
      return routes;
    });

    assert.equal(stick?.choose("read"), "b");
    assert.deepEqual(
      [1, 2, 3].map(() => spread?.choose("read")),
      ["a", "b", "a"],
    );
    for (const node of ["a", "b"]) spread?.failed(node);
    assert.equal(spread?.choose("read"), "far");
  });
});

describe("a client of a busy node", () => {
  it("sends a queued read once while its node responds, if only with an error", async () => {
    const queue: ((reply: object) => void)[] = [];
    const enqueue = () =>
      new Promise<object>((resolve) => {
        // The fifth request is the single read's second attempt, after a third of the deadline.
        if (queue.push(resolve) >= 5) for (const serve of queue) serve({});
      });
    const readStatus = () => Promise.reject(refuseCall("overloaded", { full: "reads" }));
    await using region = await serveRegion(enqueue, { readStatus });
    using client = new HoldfastClient({
      endpoints: [region.endpoint],
      token,
      ca: region.ca,
      deadlineMs: 4_500,
    });
    const arn = "arn:aws:secretsmanager:eu-west-1:000000000000:secret:shop/prod/-AbCdEf";

    await Promise.all([
      client.getEnvironment({ name: "shop/prod/" }),
      client.getSecretValue({ secretId: "shop/prod/" }),
      client.batchGetSecretValue({ secretIdList: ["db", arn] }),
      client.getSecretValue({ secretId: "db" }),
    ]);

    assert.equal(queue.length, 5);
  });

  it("backs off with jitter when the queue is full", async () => {
    await using region = await serveRegion(() =>
      Promise.reject(refuseCall("overloaded", { full: "reads" })),
    );
    const waits: number[] = [];
    const entropy = { ...realWorld.entropy, below: (limit: number) => Math.floor(limit / 2) };
    using client = new HoldfastClient(
      { endpoints: [region.endpoint], token, ca: region.ca },
      { ...realWorld, entropy, wait: async (ms) => void waits.push(ms) },
    );

    await assert.rejects(client.getSecretValue({ secretId: "shop/prod/" }), { code: "overloaded" });

    assert.deepEqual(waits, [600, 700, 900, 1_300]);
  });
});
