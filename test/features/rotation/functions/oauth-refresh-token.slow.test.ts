import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import { oauthRefreshToken } from "../../../../src/features/rotation/external/oauth-refresh-token.ts";
import type { HostRules } from "../../../../src/core/services/outbound-hosts.ts";
import { serviceNode, token } from "../../../core/services/service-node.ts";
import { MemorySecrets } from "../../../support/memory-secrets.ts";
import { oauthProvider, type OAuthProvider } from "../../../support/oauth-provider.ts";
import { points, RotatingNode, ScriptedTarget, watched, type Point } from "../scripted-rotation.ts";
import { until } from "../../../support/waiting.ts";

const onLoopback: HostRules = { plainOnLoopback: false, hosts: ["127.0.0.1"] };
const rotationLambdaArn = "oauth-refresh-token";

describe("an OAuth refresh token", () => {
  let provider: OAuthProvider;
  before(async () => {
    provider = await oauthProvider();
  });
  beforeEach(() => {
    provider.intercept = (handle) => handle();
    provider.rotatesTokens = true;
  });
  after(() => provider[Symbol.asyncDispose]());

  interface Leading {
    readonly rules?: HostRules;
    readonly at?: (point: Point) => Promise<void>;
  }

  function leaderOn(
    node: RotatingNode["node"],
    { rules = onLoopback, at }: Leading = {},
  ): RotatingNode {
    const rotates = oauthRefreshToken(rules);
    return new RotatingNode(node, new ScriptedTarget(), () =>
      at ? watched(rotates, at) : rotates,
    );
  }

  /** A leader that has been asked to rotate the secret `db`. */
  async function rotating(value: object, leading?: Leading): Promise<RotatingNode> {
    const node = await serviceNode();
    await node.call("CreateSecret", {
      name: "db",
      clientRequestToken: token(1),
      secretString: JSON.stringify(value),
    });
    const leader = leaderOn(node, leading);
    await leader.rotate({ rotationLambdaArn });
    return leader;
  }

  function runUntil(leader: RotatingNode, what: string, holds: () => boolean): Promise<void> {
    return until(what, async () => {
      await leader.settle();
      return holds();
    });
  }

  async function outcomeOf(leader: RotatingNode): Promise<string> {
    await runUntil(leader, "the rotation ends", () => leader.run()?.state !== "running");
    return leader.run()?.state === "succeeded" ? "succeeded" : (leader.run()?.problem ?? "");
  }

  async function current(leader: RotatingNode): Promise<Readonly<Record<string, string>>> {
    return JSON.parse((await leader.valueAt("AWSCURRENT")) ?? "") as Record<string, string>;
  }

  async function assertValid(leader: RotatingNode): Promise<void> {
    assert.equal(await outcomeOf(leader), "succeeded");
    assert(await provider.isValid((await current(leader))["refresh_token"] ?? ""));
  }

  /** The leader stops where it is, and another node takes over. */
  async function successorOf(leader: RotatingNode): Promise<RotatingNode> {
    leader.depose();
    const next = leaderOn(await serviceNode({ peer: leader.node, seed: "next" }));
    await next.after(5_000);
    return next;
  }

  /** A leader that stands still for good at that point. */
  async function stuckAt(point: Point): Promise<RotatingNode> {
    let isThere = false;
    const at = async (reached: Point): Promise<void> => {
      isThere ||= reached === point;
      if (isThere) await new Promise(() => undefined);
    };
    const leader = await rotating(await provider.secret(), { at });
    await runUntil(leader, point, () => isThere);
    return leader;
  }

  for (const method of ["client_secret_basic", "client_secret_post", "none"] as const) {
    it(`is exchanged with ${method}, time after time`, async () => {
      const value = await provider.secret(method);
      const leader = await rotating({ ...value, note: "kept" });
      await assertValid(leader);

      await leader.rotate({ rotationLambdaArn });

      await assertValid(leader);
      const { access_token, expires_at = "", note } = await current(leader);
      assert(access_token && Date.parse(expires_at) > Date.now());
      assert.equal(note, "kept");
      assert(!(await provider.isValid(value["refresh_token"] ?? "")));
    });
  }

  it("stays the same where the provider issues no new one", async () => {
    provider.intercept = async (handle, response) => {
      await handle();
      delete (response as { body?: Record<string, unknown> }).body?.["refresh_token"];
    };
    provider.rotatesTokens = false;
    const value = await provider.secret();
    const leader = await rotating(value);

    await assertValid(leader);

    assert.equal((await current(leader))["refresh_token"], value["refresh_token"]);
  });

  for (const point of points) {
    it(`is used once, and the new one kept, when the leader dies ${point}`, async () => {
      const before = provider.requests;

      await assertValid(await successorOf(await stuckAt(point)));

      assert.equal(provider.requests - before, 1);
    });
  }

  it("is taken from a rotation that was abandoned after it had stored the new one", async () => {
    const leader = await stuckAt("after create");
    await leader.node.call("AbandonRotation", { secretId: "db" });
    const next = await successorOf(leader);

    await next.node.call("RotateSecret", { secretId: "db", clientRequestToken: token(2) });

    await assertValid(next);
  });

  it("is reported as lost when the leader dies between the provider's commit and its own", async () => {
    let isSpent = false;
    provider.intercept = async (handle) => {
      await handle();
      if (isSpent) return;
      isSpent = true;
      await new Promise(() => undefined);
    };
    const leader = await rotating(await provider.secret());
    await runUntil(leader, "the provider has spent the token", () => isSpent);

    const outcome = await outcomeOf(await successorOf(leader));

    assert.match(
      outcome,
      /invalid_grant.*earlier attempt may have spent the token.*Authorize again/,
    );
  });

  it("is tried again while the provider is overloaded", async () => {
    provider.intercept = async (_handle, response) => (response.status = 503);
    const leader = await rotating(await provider.secret());
    await runUntil(leader, "the first attempt fails", () => leader.run()?.problem !== undefined);
    provider.intercept = (handle) => handle();

    await leader.after(5_000);

    await assertValid(leader);
  });

  it("is stored in the end when the region is busy as the response arrives", async () => {
    const secrets = new MemorySecrets(await provider.secret());
    secrets.reserve("v2");
    const put = secrets.putSecretValue.bind(secrets);
    secrets.putSecretValue = async () => {
      secrets.putSecretValue = put;
      throw refuseCall("no_leader", {});
    };
    const call = {
      secretArn: secrets.arn,
      clientRequestToken: "v2",
      secrets,
      signal: new AbortController().signal,
    };

    await oauthRefreshToken(onLoopback).createSecret(call);

    const stored = JSON.parse(secrets.valueAt("AWSPENDING") ?? "") as { refresh_token: string };
    assert(await provider.isValid(stored.refresh_token));
  });

  const forbidden: readonly (readonly [string, HostRules, "https" | "http", RegExp])[] = [
    [
      "a host that is not listed",
      { ...onLoopback, hosts: ["id.example.com"] },
      "https",
      /functionHosts/,
    ],
    [
      "the node's own machine",
      { ...onLoopback, hosts: undefined },
      "https",
      /resolves to this machine/,
    ],
    ["an endpoint without TLS", onLoopback, "http", /must be an https URL/],
  ];
  for (const [what, rules, scheme, problem] of forbidden) {
    it(`is not sent to ${what}`, async () => {
      const value = await provider.secret();
      const token_endpoint = value["token_endpoint"]?.replace("https", scheme);
      const before = provider.requests;

      assert.match(
        await outcomeOf(await rotating({ ...value, token_endpoint }, { rules })),
        problem,
      );

      assert.equal(provider.requests, before);
    });
  }

  it("is not spent by a check, which finds a wrong client secret", async () => {
    const value = await provider.secret();
    const findings = async (more: object) => {
      const secrets = new MemorySecrets({ ...value, ...more });
      const call = { secretArn: secrets.arn, secrets, signal: new AbortController().signal };
      return (await oauthRefreshToken(onLoopback).check?.(call)) ?? [];
    };

    assert.deepEqual(
      (await findings({})).map(({ verdict }) => verdict),
      ["works", "untried"],
    );
    assert.match(
      (await findings({ client_secret: "wrong" }))[0]?.sentence ?? "",
      /401 invalid_client/,
    );
    assert(await provider.isValid(value["refresh_token"] ?? ""));
  });
});
