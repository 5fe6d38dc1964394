// The library's cache and the agent, while a real node ends their access and gives it back.
import assert from "node:assert/strict";
import { after, before, describe } from "mocha";
import { systemEntropy } from "../../src/base/entropy.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { SecretCache } from "../../src/client/secret-cache.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { failureOf } from "../client/scripted-region.ts";
import { storeAll } from "../support/defined-environment.ts";
import { SetClock } from "../support/set-clock.ts";
import { sideBySide } from "../support/side-by-side.ts";
import { until } from "../support/waiting.ts";
import { RunningAgent } from "./running-agent.ts";

interface Reader {
  readonly principal: string;
  readonly tokenId: string;
}

interface Revocation {
  readonly end: (reader: Reader) => Promise<unknown>;
  readonly restore?: (reader: Reader) => Promise<unknown>;
  /** What `/ready` says meanwhile. */
  readonly reason: string;
}

const denyReading = JSON.stringify({
  Version: "2012-10-17",
  Statement: { Effect: "Deny", Action: "secretsmanager:GetSecretValue", Resource: "*" },
});

describe("after a revocation", () => {
  const it = sideBySide(2);
  let node: DevNode;
  let readers = 0;

  before(async () => {
    node = await startDevNode();
    await storeAll(node.client, {
      "shared/KEY": "inherited",
      "shop/prod/.environment": { include: ["shared/"] },
      "shop/prod/DB": "own",
    });
  });

  after(() => node[Symbol.asyncDispose]());

  const onGrant = (folder: string): Revocation => ({
    end: ({ principal }) => node.holdfast(`access revoke ${principal} ${folder} --yes`),
    restore: ({ principal }) => node.holdfast(`access grant ${principal} read ${folder}`),
    reason: "access denied",
  });
  const onToken = (verb: string) => (reader: Reader) =>
    node.holdfast(`access token ${verb} ${reader.principal} ${reader.tokenId}`);
  const revocations: Record<string, Revocation> = {
    "a revoked grant": onGrant("shop/prod/"),
    "a disabled token": {
      end: onToken("disable"),
      restore: onToken("enable"),
      reason: "credentials rejected",
    },
    "a deleted token": {
      end: (reader) => node.client.deleteToken(reader),
      reason: "credentials rejected",
    },
    "a policy that denies": {
      end: ({ principal: holder }) =>
        node.client.putPolicy({ policyName: "no", policyDocument: denyReading, holder }),
      restore: ({ principal: holder }) => node.client.deletePolicy({ policyName: "no", holder }),
      reason: "access denied",
    },
  };
  const cases = [
    ...Object.entries(revocations).flatMap(([what, revocation]) =>
      ["shop/prod/DB", "shop/prod/"].map((secretId) => ({ what, secretId, ...revocation })),
    ),
    { what: "a revoked grant on an include", secretId: "shop/prod/", ...onGrant("shared/") },
  ];

  async function createReader(): Promise<Reader & { environment: Record<string, string> }> {
    const principal = `user/reader${(readers += 1)}`;
    await node.client.createPrincipal({ principal });
    await node.holdfast(`access grant ${principal} read shop/prod/ shared/`);
    const { token = "", tokenId = "" } = await node.client.createToken({ principal });
    return { principal, tokenId, environment: { ...node.environment, HOLDFAST_TOKEN: token } };
  }

  for (const { what, secretId, end, restore } of cases) {
    it(`a cache with the defaults stops serving ${secretId} in five seconds: ${what}`, async () => {
      const { environment, ...reader } = await createReader();
      using client = new HoldfastClient(optionsFromEnvironment(environment));
      const clock = new SetClock();
      const wait = () => new Promise<void>(() => undefined);
      // Without the watch, whose first connection would expire the value.
      const source = { getSecretValue: client.getSecretValue.bind(client) };
      using cache = new SecretCache(source, {}, { clock, entropy: systemEntropy, wait });
      const { secretString } = await cache.get(secretId);

      await end(reader);
      clock.advance(5_000);
      await failureOf(cache.get(secretId));

      assert.equal(cache.hasUsableValue, false);
      if (restore === undefined) return;
      await restore(reader);
      clock.advance(5_000);
      assert.equal((await cache.get(secretId)).secretString, secretString);
    });
  }

  for (const { what, secretId, end, restore, reason } of cases) {
    it(`an idle agent that has served ${secretId} is not ready: ${what}`, async () => {
      const { environment, ...reader } = await createReader();
      await using agent = await RunningAgent.start(
        node.folder,
        environment,
        "revalidate_seconds = 1",
      );
      const says = (body: string) =>
        until(`/ready says ${body}`, async () => (await agent.get("/ready")).body === body);
      assert.match(await agent.value(secretId), /own/);
      await says("ready");

      await end(reader);
      await says(reason);

      assert.match(await agent.value(secretId), /^400 /);
      await restore?.(reader);
      await says(restore === undefined ? reason : "ready");
    });
  }
});
