// Our own clients read an environment by its folder's name. Nothing here polls within an hour, so
// only the watch can bring a change.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { codeOf } from "../../src/client/call-errors.ts";
import type { CacheEvent } from "../../src/client/cache-settings.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { SecretCache, type SecretSource } from "../../src/client/secret-cache.ts";
import { Background, holdfast } from "../cli/background.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { storeAll } from "../support/defined-environment.ts";
import { eventually } from "../support/waiting.ts";

let node: DevNode;
let reader: HoldfastClient;

/** Defines `shop/APP/prod/`, and returns its name and a way to write below `shop/APP/`. */
async function application(name: string) {
  const root = `shop/${name}/`;
  const store = (values: Parameters<typeof storeAll>[1]) =>
    storeAll(
      node.client,
      Object.fromEntries(Object.entries(values).map(([key, value]) => [root + key, value])),
    );
  await store({ "base/HOST": "one", port: "1", "base/TEXT": `{{!holdfast:${root}port}}` });
  await store({
    "prod/URL": `{{holdfast:./HOST}}:{{holdfast:${root}port}}`,
    "prod/.environment": { include: [`${root}base/`], uses: [`${root}port`] },
  });
  return { id: `${root}prod/`, store };
}

async function watchingCache(source: SecretSource) {
  const events: CacheEvent[] = [];
  const onEvent = (event: CacheEvent) => void events.push(event);
  const times = { ttlMs: 3_600_000, revalidateMs: 3_600_000, negativeTtlMs: 3_600_000 };
  const cache = new SecretCache(source, { ...times, onEvent });
  const url = (id: string) =>
    cache.get(id).then(({ secretString = "" }) => /"URL":"(.*?)"/.exec(secretString)?.[1], codeOf);
  await url("shop/nothing");
  await eventually(() => events.some(({ kind }) => kind === "watch"));
  return {
    url,
    events,
    /** Resolves when the watch has delivered every earlier change. */
    async caughtUp() {
      const name = "shop/unrelated";
      events.length = 0;
      await storeAll(node.client, { [name]: "changed" });
      await eventually(() => events.some((each) => each.kind === "changed" && each.name === name));
    },
    [Symbol.dispose]: cache.dispose.bind(cache),
  };
}

describe("an environment that is read by its folder's name", () => {
  before(async () => {
    node = await startDevNode();
    reader = await node.user("shop");
    await node.holdfast("access grant user/shop read shop/");
  });

  after(() => node[Symbol.asyncDispose]());

  it("follows its sources in a cache, by name and by ARN", async () => {
    const { id, store } = await application("cache");
    const { arn = "" } = await reader.describeSecret({ secretId: id });
    using cache = await watchingCache(reader);
    const include = ["shop/cache/other/"];
    for (const [values, expected] of [
      [{ "other/HOST": "three" }, "one:1"],
      [{ "base/HOST": "two" }, "two:1"],
      [{ port: "2" }, "two:2"],
      [{ "prod/.environment": { include, uses: ["shop/cache/port"] } }, "three:2"],
      [{ "other/HOST": "{{holdfast:./MISSING}}" }, "environment_unresolved"],
      [{ "other/MISSING": "four" }, "four:2"],
      [{ "prod/HOST": "own" }, "own:2"],
      [{ "prod/HOST": undefined }, "four:2"],
      [{ "prod/.environment": undefined }, "secret_not_found"],
    ] as const) {
      await store(values);
      await cache.caughtUp();
      assert.deepEqual([await cache.url(id), await cache.url(arn)], [expected, expected]);
    }
    await node.client.restoreSecret({ secretId: `${id}.environment` });
    await cache.caughtUp();
    assert.equal(await cache.url(id), "four:2");

    await cache.caughtUp();
    await cache.url(id);
    assert.deepEqual(
      cache.events.map(({ kind }) => kind),
      ["changed", "hit"],
    );
  });

  it("is read again if a source changes while the first response is on its way", async () => {
    const { id, store } = await application("race");
    let meanwhile: (() => Promise<void>) | undefined;
    using cache = await watchingCache({
      watch: (options) => reader.watch(options),
      getSecretValue: (request) => reader.getSecretValue(request).finally(meanwhile),
    });
    meanwhile = async () => {
      meanwhile = undefined;
      await store({ "base/HOST": "two" });
      await cache.caughtUp();
    };

    assert.equal(await cache.url(id), "two:1");
  });

  it("is not resolved again, unlike a stored secret whose name ends with a slash", async () => {
    const { id, store } = await application("text");
    const text = "{{holdfast:shop/text/port}}";
    await store({ "stored/": JSON.stringify({ TEXT: "{{holdfast:shop/text/stored/#N}}", N: 1 }) });
    const stdin = `{{holdfast:${id}#TEXT}} {{holdfast:shop/text/stored/#TEXT}} {{holdfast:${id}}}`;

    const { stdout, stderr } = await runHoldfast(["inject", "-"], { ...node, stdin });

    const whole = JSON.stringify({ HOST: "one", TEXT: text, URL: "one:1" });
    assert.equal(stdout, `${text} 1 ${whole}`, stderr);
    assert.equal((await node.holdfast(`secret get ${id} --resolve --field TEXT`)).trim(), text);
  });

  it("restarts the program of run --from, also after it was broken", async () => {
    const { id, store } = await application("run");
    const words = `run --no-mask --watch --poll-interval 3600 --from ${id} -- sh -c`.split(" ");
    const argv = [...holdfast, ...words, 'echo "$URL $TEXT"; exec sleep 600'];
    await using run = new Background(argv, node.environment, node.folder);
    await run.prints(/one:1/);
    assert.equal(run.stdout, "one:1 {{holdfast:shop/run/port}}\n");

    await store({ "base/HOST": "two" });
    await run.prints(/two:1/);
    await store({ "base/HOST": "{{holdfast:./MISSING}}" });
    await run.prints(/keeps running/);
    await store({ "base/MISSING": "three" });
    await run.prints(/three:1/);
  });
});
