// How the command line and the console offer and make the shares of an environment.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { HoldfastClient } from "../../../../src/client/client.ts";
import { planShares, withShares } from "../../../../src/features/environments/shared/shares.ts";
import { addUser } from "../../../core/services/access/known-user.ts";
import { allow, deny } from "../../replication/protected-fleet.ts";
import { FleetInProcess } from "../../replication/fleet-in-process.ts";
import { clientOf } from "../../replication/oracle/clients.ts";

const folder = "app/prod/";
const share = { folder, source: "shared/" };
const grant = { holder: "readers/app/prod/", level: "read", prefix: "shared/" } as const;

describe("the shares of an environment", () => {
  let client: HoldfastClient;
  const stored = async () => (await client.listGrants({ readersOf: "*" })).grants;
  const levels = async () => (await stored()).map(({ level }) => level);
  const define = (home: string, definition: object) =>
    client.createSecret({
      name: `${home}.environment`,
      secretString: JSON.stringify(definition),
      tags: [{ key: "holdfast:environment", value: "" }],
    });

  beforeEach(async () => {
    const fleet = await FleetInProcess.open("us-east-1");
    // The client computes a share's remaining time from the real clock.
    fleet.clock.leap(Date.now() - fleet.clock.now());
    client = clientOf(fleet.region("us-east-1"));
  });

  describe("in a plan", () => {
    it("are not made yet", async () => {
      assert.equal((await planShares(client, [share])).possible.length, 1);
      assert.deepEqual(await stored(), []);
    });

    it("are rejected if the source has another environment inside it", async () => {
      await define("shared/eu/", {});
      const { rejected } = await planShares(client, [share]);
      assert.match(String(rejected[0]?.message), /also open the environment shared\/eu\//);
    });

    it("open a used secret, and not the folder of the same name", async () => {
      for (const name of ["keys", "keys/ROOT"]) await client.createSecret({ name });
      const { possible } = await planShares(client, [{ folder, source: "keys" }]);
      const [made] = await withShares(client, possible, stored);
      assert.equal(made?.prefix, "keys");
    });
  });

  describe("that come with a change", () => {
    const possible = [{ ...share, target: "shared/", warnings: [] }];
    const failWith = (code: string) =>
      withShares(client, possible, () => Promise.reject(Object.assign(new Error(code), { code })));

    it("are made before the change", async () => {
      assert.deepEqual(await withShares(client, possible, levels), ["read"]);
    });

    it("are revoked if the change fails", async () => {
      await assert.rejects(failWith("access_denied"), { message: "access_denied" });
      assert.deepEqual(await stored(), []);
    });

    it("return to their earlier level if the change fails", async () => {
      await client.putGrant({ ...grant, level: "list" });
      await assert.rejects(failWith("access_denied"));
      assert.deepEqual(await levels(), ["list"]);
    });

    it("become temporary again if the change fails", async () => {
      await client.putGrant({ ...grant, durationSeconds: 3_600 });
      await assert.rejects(failWith("access_denied"));
      const [restored] = await stored();
      assert.ok(Number(restored?.expiresDate) <= Date.now() + 3_600_000);
    });

    it("are revoked after a failure although another source was shared before", async () => {
      await client.putGrant({ ...grant, prefix: "other/" });
      await assert.rejects(failWith("access_denied"));
      const sources = (await stored()).map(({ prefix }) => prefix);
      assert.deepEqual(sources, ["other/"]);
    });

    it("stay, with a warning, if the change may have been applied", async () => {
      await assert.rejects(failWith("outcome_unknown"), /A new share may remain/);
      assert.deepEqual(await levels(), ["read"]);
    });

    it("stay, with a warning, if the response to the change is lost", async () => {
      await assert.rejects(failWith("unreachable"), /A new share may remain/);
      assert.deepEqual(await levels(), ["read"]);
    });
  });
});

describe("a caller who may not manage a source", () => {
  let client: HoldfastClient;

  beforeEach(async () => {
    const fleet = await FleetInProcess.open("us-east-1");
    const region = fleet.region("us-east-1");
    for (const holder of [grant.holder, "readers/app/previews/"]) {
      await region.call("PutGrant", { ...grant, holder });
    }
    const statements = [allow("*"), deny("holdfast:PutGrant"), deny("holdfast:DeleteGrant")];
    const user = await addUser({ parts: region.parts, clock: fleet.clock }, "dana", { statements });
    client = clientOf(region, user.principal);
  });

  it("is referred to a manager without a call that would be denied", async () => {
    const watched = new Proxy(client, {
      get: (target, method): unknown => {
        assert.notEqual(method, "putGrant", "PutGrant was called");
        return Reflect.get(target, method);
      },
    });
    const { rejected } = await planShares(watched, [share]);
    assert.match(String(rejected[0]?.message), /A manager of shared\/ can share it/);
  });
});
