// A sync gives nobody a new way to read.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { underNewKeys } from "../../node/new-keys/under-new-keys.ts";
import { standIns, SyncWorld, web } from "./sync-world.ts";
import type { FindExpiries } from "../../../src/core/services/expiries.ts";
import { findExpiringCredentials } from "../../../src/features/syncs/reports.ts";

const open = () => SyncWorld.open(standIns.github, { "shop/prod/A": "canary-1" });

/** Changes the variable, and returns whether that has reached the destination. */
async function isDelivering(world: SyncWorld, region = world.regions.america): Promise<boolean> {
  const value = `canary-${world.now()}`;
  await world.save({ "shop/prod/A": value }, region);
  await world.pass(60_000);
  return world.copies()["A"] === value;
}

describe("access to syncs", () => {
  it("reaches only an allowed account and server, and stops when that is disallowed", async () => {
    const world = await open();
    const { america } = world.regions;
    const { url } = world;
    await america.call("DisallowSyncDestination", { destination: "github", url });
    await america.call("AllowSyncDestination", { destination: "github:other", url });
    await assert.rejects(world.create(), /holdfast sync allow github:acme/);
    await america.call("AllowSyncDestination", { destination: "github:acme", url });
    await assert.rejects(world.create({ url: "https://127.0.0.2" }), /are not allowed/);
    assert.deepEqual(world.requests, []);
    await world.create();
    assert.equal(await isDelivering(world), true);

    const ended = await america.call("DisallowSyncDestination", {
      destination: "github:acme",
      url,
    });

    assert.equal(ended.stopped, 1);
    assert.equal(await isDelivering(world), false);
  });

  it("ends with its environment, leaves its copies, and does not wake for a new one", async () => {
    const world = await open();
    await world.create();
    assert.equal(await isDelivering(world), true);
    const copies = world.copies();

    await world.save({ "shop/prod/.environment": undefined, "shop/prod/A": undefined });
    await world.pass(60_000);

    assert.deepEqual((await world.regions.america.call("ListSyncs", {})).syncs, []);
    assert.deepEqual(world.copies(), copies);
  });

  it("validates every part of a destination before it enters a URL", async () => {
    const world = await open();

    for (const rest of ["acme/..", "acme/shop/../x", "acme/shop?x", "acme/shop/a\nb", "acme"]) {
      await assert.rejects(
        world.create({ destination: `github:${rest}` }),
        /Write the destination/,
      );
    }

    await assert.rejects(world.create({ url: "https://a:b@127.0.0.1" }), /names only a server/);
    assert.deepEqual(world.requests, []);
  });

  it("needs a permanent own to send values, and an administrator to allow that", async () => {
    const world = await open();
    const { america } = world.regions;
    const { destination, credential } = world.standIn;
    const holding = async (name: string, terms: object) => {
      const principal = await world.regions.user(name);
      await america.call("PutGrant", {
        holder: `user/${name}`,
        prefix: "shop/",
        level: "own",
        ...terms,
      });
      return principal;
    };
    const owner = await holding("owner", {});
    const others = [
      await holding("writer", { level: "write" }),
      await holding("guest", { durationSeconds: 3_600 }),
    ];
    const request = { ...web, destination, credential, url: world.url };
    const denied = /not authorized|permanent/;

    await assert.rejects(
      america.call("AllowSyncDestination", { destination: "aws" }, owner),
      denied,
    );
    for (const other of others) {
      await assert.rejects(america.call("CreateSync", request, other), denied);
    }
    await america.call("CreateSync", request, owner);
    for (const other of others) {
      await assert.rejects(america.call("UpdateSync", { ...web, credential }, other), denied);
      await assert.rejects(america.call("ResumeSync", web, other), denied);
    }

    const listed = await america.call("ListSyncs", {}, await world.regions.user("stranger"));
    assert.deepEqual(listed.syncs ?? [], []);
    assert.doesNotMatch(JSON.stringify(await america.call("ListSyncs", {})), /github_pat/);
  });

  it("obeys a Deny like any other reader", async () => {
    const world = await open();
    await world.create();
    const statement = {
      Effect: "Deny",
      Principal: "*",
      Action: "secretsmanager:GetSecretValue",
      Resource: "*",
    };
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement: [statement] });

    await world.regions.america.call("PutResourcePolicy", {
      secretId: "shop/prod/A",
      resourcePolicy,
    });

    assert.equal(await isDelivering(world), false);
    assert.match(String((await world.describe()).cause), /may not read all of shop\/prod\//);
  });

  it("is refused by the operations on service tokens, and stays paused after a failover", async () => {
    const world = await open();
    const { america, europe } = world.regions;
    await world.create();
    await assert.rejects(america.call("RenewServiceToken", web), /is a sync/);
    await assert.rejects(america.call("RevokeServiceToken", web), /is a sync/);
    await assert.rejects(
      america.call("CreateServiceToken", { ...web, level: "read" }),
      /is a sync/,
    );

    await america.call("PauseSync", web);

    assert.equal(await isDelivering(world), false);
    await world.regions.settle();
    await world.failOver();
    assert.equal(await isDelivering(world, europe), false);
    await europe.call("ResumeSync", web);
    assert.equal(await isDelivering(world, europe), true);
  });

  it("repeats no response, follows no redirect, and works again with a new credential", async () => {
    const world = await open();
    const { standIn, regions } = world;
    await world.create();
    await world.pass();
    for (const [status, cause] of [
      [200, /not in the format of GitHub/],
      [301, /A redirect is not followed/],
      [401, /has expired\. To replace the credential, run "holdfast sync update web/],
    ] as const) {
      world.network = async () => ({ status, json: { id: "canary", message: standIn.credential } });
      await isDelivering(world);
      const sync = await world.describe();
      assert.match(`${sync.state}: ${sync.cause}`, RegExp(`^failing: .*${cause.source}`));
      assert.doesNotMatch(JSON.stringify(sync), /canary|github_pat/);
    }
    world.network = async (_sender, _request, arrive) => arrive();
    standIn.credential = "github_pat_renewed";

    await regions.america.call("UpdateSync", { ...web, credential: standIn.credential });

    assert.equal(await isDelivering(world), true);
  });

  it("keeps an expiring credential on the list when it is given again", async () => {
    const world = await open();
    const { america } = world.regions;
    world.standIn.expiry = new Date(world.now() + 86_400_000).toISOString();
    await world.create();
    await world.pass();

    await america.call("UpdateSync", { ...web, credential: world.standIn.credential });
    await world.pass();

    const scan = { view: america.group.view, now: world.now() };
    const expiries = await findExpiringCredentials(scan as unknown as Parameters<FindExpiries>[0]);
    assert.deepEqual(
      expiries.map(({ kind }) => kind),
      ["sync_credential"],
    );
  });

  it("loses its credential in a restore with new keys", async () => {
    const world = await open();
    const { america, fleet } = world.regions;
    await world.create();
    world.depose(america);

    const restored = await underNewKeys(fleet, america);

    await assert.rejects(restored.call("ResumeSync", web), /has removed its credential/);
    await restored.call("UpdateSync", { ...web, credential: world.standIn.credential });
    await restored.call("ResumeSync", web);
    assert.equal(await isDelivering(world, restored), true);
  });
});
